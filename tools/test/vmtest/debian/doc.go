// Package debian fetches what a virtual machine boots from a Debian mirror: kernels with their modules, BusyBox, and a
// root file system with systemd. It installs nothing on this machine. apt-get verifies every download with the keys
// of debian-archive-keyring, and the results stay in a cache directory until that is deleted.
package debian
