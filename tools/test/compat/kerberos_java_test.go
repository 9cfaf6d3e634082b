package compat

import (
	"slices"
	"testing"
)

func TestKerberosJavaClients(t *testing.T) {
	k := newKDC(t)
	jvm := append(java(t), "-Djava.security.krb5.conf="+k.conf)
	s := k.broker("connections.max.reauth.ms=8000")
	file := k.clientFile(s, "")
	millrace(t, "topic", "create", "orders", "--command-config", file)
	t.Run("each key type", func(t *testing.T) {
		topics := tool{t, jvm, s.addr}
		for _, keyType := range aesTypes {
			k.rekey("broker", keyType)
			topics.want(topics.run("", "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", s.addr, "--command-config", file, "--list"), "orders")
		}
	})
	t.Run("re-authentication", func(t *testing.T) {
		t.Log(Run(t, javaRun, nil, "", "java", slices.Concat(jvm, []string{"java/Reauthentication.java", file, "orders", "1"})...))
	})
}
