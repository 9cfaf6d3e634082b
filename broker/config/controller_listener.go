package config

import (
	"slices"
	"strings"
)

// controllerListenerSetting opens a listener for tools with --bootstrap-controller (KIP-919). Kafka's
// controller.listener.names does not: ported files often make that listener PLAINTEXT, and older releases ignored it.
const controllerListenerSetting = "millrace.controller.listener.name"

// ControllerListener returns the name of the listener that serves admin requests as a controller, or "".
func (b *Broker) ControllerListener() string {
	return strings.ToUpper(b.get(controllerListenerSetting).text)
}

// controllerLast checks that listeners has the controller listener and another one, and moves the former to the end. The
// first listener is the broker's main address.
func (b *Broker) controllerLast(listeners []Listener) ([]Listener, error) {
	name := b.ControllerListener()
	others := slices.DeleteFunc(slices.Clone(listeners), func(l Listener) bool { return l.Name == name })
	switch {
	case name != "" && len(others) == len(listeners):
		return nil, invalid(controllerListenerSetting, "%s: %s is not in listeners: add %[2]s://HOST:PORT there", controllerListenerSetting, shorten(name))
	case len(others) == 0:
		return nil, invalid(controllerListenerSetting, "%s: %s serves only admin requests: listeners and advertised.listeners need another listener for clients", controllerListenerSetting, shorten(name))
	}
	return append(others, slices.DeleteFunc(listeners, func(l Listener) bool { return l.Name != name })...), nil
}

// advertiseController adds the controller listener to advertised if it is not there, as in most files of Kafka 3. If it
// listens on all addresses, it gets the host of the first advertised listener.
func (b *Broker) advertiseController(advertised, listeners []Listener) ([]Listener, error) {
	isController := func(l Listener) bool { return l.Name == b.ControllerListener() }
	if i := slices.IndexFunc(listeners, isController); i >= 0 && !slices.ContainsFunc(advertised, isController) {
		l := listeners[i]
		if l.Wildcard() {
			l.Host = advertised[0].Host
		}
		advertised = append(advertised, l)
	}
	return b.controllerLast(advertised)
}
