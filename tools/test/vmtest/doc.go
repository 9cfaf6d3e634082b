// Vmtest runs the broker on Debian's kernels, in virtual machines that have the disks of a server.
//
//	vmtest/debian  kernels, BusyBox, a root file system
//	      |
//	vmtest/qemu    a machine without a network device  <-- disks: image files, or internal/testkit/powercut
//	      |
//	vmtest/guest   serves vmtest/agent: runs the broker, produces, verifies  <-- calls of the scenarios
//
// plan.go lists the machines and their scenarios. The scenarios of a machine share one boot, because a boot takes as
// long as a scenario. After a failure the next scenario gets a new machine, and the old one's console log and disks are
// kept. Most machines run from their initramfs. The machine "server" runs Debian with systemd.
//
//	vmtest                             the quick scenarios
//	vmtest -full -run 'power|arm64'    those of all scenarios whose names match
//	vmtest -bin OLD-BINARY             another broker, on the machines of this architecture
//
// Vmtest must run in the root of the source tree, with make's GOFLAGS. It builds the guest's program, the broker for the
// other architecture, and the deb package. It exits with 1 if a scenario fails. A scenario that lacks a program, a
// permission or a download is skipped with a line that starts with SKIPPED.
package main
