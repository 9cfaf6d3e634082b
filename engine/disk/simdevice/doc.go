// Package simdevice models a device with its real gate, on the clock of a testing/synctest bubble. It is for tests.
//
// The device serves requests in the order of their arrival at one rate. Its latency is added outside of that queue, as on a network
// volume, and a seek inside of it.
package simdevice
