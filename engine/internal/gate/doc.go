// Package gate keeps reads and background work from delaying the commits of a device. A device has one queue, and a commit waits
// behind all the bytes that are in it. So a Gate bounds those other bytes by a window, and queues the rest itself.
//
//	commits:     Begin ──> device ──> End ──────────────────────────────────────────────────────┐
//	other work:  Lane.Enter ── waits for room in the window, classes in turn ──> device ──> Pass.Leave ──> capacity.Model ──> window
//
// The window is what the model needs to keep the device busy. It is larger beside bulk commits, and while commits stay quick.
//
// # Contract
//
// Commits never wait for the gate. While they are rare, no other request does either.
//
// A request waits at most waitMax, and passes alone if it is larger than the window. Its class then rests for as long as it took.
// Classes share the window by their weights, so each has a floor.
//
// A caller that holds a Pass must not call Enter, or wait for anything but the device. TryEnter is safe for it.
//
// # Threads
//
// All methods are safe for concurrent use, and a nil Gate lets everything pass. Begin and End wait for no lock. Enter blocks, so an
// event loop must not call it. Only the model's lock is taken inside of the gate's.
package gate
