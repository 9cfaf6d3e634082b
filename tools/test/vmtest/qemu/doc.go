// Package qemu runs a virtual machine that boots a kernel directly. The machine has no network device. Its only
// connections to the host are its disks, a console that goes to a file, and one virtio-serial port. The kernel kills it
// when the process that started it dies.
package qemu
