// Package numa finds the NUMA nodes of the machine and the node of a disk, and decides on which node each thread runs.
//
// It reads sysfs: the CPUs of a node from devices/system/node/node*/cpulist, and the node of a disk from the numa_node file
// of its PCI device, which is -1 if the firmware does not know. What cannot be read counts as unknown, never as an error.
//
// Memory is not bound. Linux takes a page from the node of the thread that touches it first, and from another node if that
// one is full. So binding the threads is enough, and needs no privilege.
package numa
