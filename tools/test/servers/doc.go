// Package servers follows the manual on three Debian servers, which hosts.sh boots in namespaces. Its test takes the commands from
// docs/servers.md, docs/operations.md and docs/undo.md, and runs them unchanged with the deb that TEST_SERVERS names: make servers-test.
package servers
