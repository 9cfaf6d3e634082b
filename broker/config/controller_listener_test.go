package config

import (
	"fmt"
	"testing"
)

func TestControllerListenerOpensOnlyOnRequest(t *testing.T) {
	const ported = "controller.listener.names=CONTROLLER\nlisteners=CONTROLLER://:9093,PLAINTEXT://:9092\nadvertised.listeners=PLAINTEXT://a:9092\n"
	for text, want := range map[string]string{
		ported: "[PLAINTEXT://:9092] [PLAINTEXT://a:9092] <nil>",
		ported + "millrace.controller.listener.name=CONTROLLER": "[PLAINTEXT://:9092 CONTROLLER://:9093] [PLAINTEXT://a:9092 CONTROLLER://a:9093] <nil>",
	} {
		if got := fmt.Sprint(ParseListeners(parse(t, text).Values)); got != want {
			t.Errorf("%s\ngives %s", text, got)
		}
	}
	for _, text := range []string{ported + "millrace.controller.listener.name=OTHER", "millrace.controller.listener.name=PLAINTEXT"} {
		if start(text) == nil {
			t.Errorf("%s\nis accepted", text)
		}
	}
}
