// Package machine says what this computer has, cores, memory, disk, and what a process takes of it. Every answer is
// read from the kernel when it is asked for; memory and cores respect the limits of the process and of its control groups.
package machine
