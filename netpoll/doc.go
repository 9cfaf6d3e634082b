// Package netpoll carries size-prefixed frames between TCP connections and one
// handler, on its own epoll loops.
//
//	          accept            recv, frames             OnFrame
//	listener -------> Loop 0 ---------------> landing ------------> Handler
//	             \                            chunk                   |  Begin
//	              +-> Loop 1 ...                                      v  Reply, in any order
//	                                          sendmsg, sendfile     slots
//	peer <------------------------------------------------------- in order
//
// A frame is four bytes of big-endian length and that many bytes, as in Kafka's
// protocol, both ways. What the bytes mean is the handler's business.
//
// # A turn of a loop
//
//	epoll_wait -> recv and OnFrame -> posted tasks -> timers -> OnTurnEnd -> flush -> deferred tasks
//
// Answers that were given during a turn leave at its end, with one sendmsg for each connection. A loop that finds nothing to do
// asks the kernel once without waiting and then sleeps. Post wakes it with one write to an eventfd, however many tasks are posted
// meanwhile. Sockets are registered once, edge triggered, for both directions. A connection that still has bytes to read or to
// write after its share of the turn stays on the loop's ready list, so that a fast peer takes turns with the others. After 2 ms
// of events the rest of them waits for the next turn, so that the answers to the first leave. Deferred tasks have 2 ms too.
//
// # A connection
//
//	          accept, limits ok
//	                |
//	                v   Close(err) on any thread; EOF, error,
//	Pause --> +---------+ deadline, budget           +---------+
//	paused    |  open   |--------------------------->| closing |
//	Resume -> +---------+                            +---------+
//	                |  Shutdown, Drain                    |
//	                v                                     | on the loop's thread:
//	          +----------+  last answer sent, or          | one last flush, owners and
//	          | draining |------------------------------->| frames given back, fd closed
//	          +----------+  the context ended             v
//	                                                 +---------+
//	                                                 | closed  |  OnClose(err), once
//	                                                 +---------+
//
// A draining connection sends answers and delivers no frames.
//
// A handler that has to finish a request before the next one may begin puts the next frame back (Conn.PutBack). Nothing
// behind that frame is read, and it is delivered again after Resume.
//
// A connection that its peer has reset stays open until the requests that the kernel has received are delivered, however
// long the handler pauses it, up to IdleTimeout for each. Their answers are dropped (conn_gone.go), and Frame.Abandoned says so.
//
// # TLS
//
//	socket <-> secure, a net.Conn <-> tls.Conn <-> frames and answers as above
//
// A handshake cannot be resumed, so each has a goroutine from the peer's first bytes on; half as many as there are
// cores may compute at a time, in the order of rush.Gate. A peer that leaves before the server's first message costs no
// computing. The loop signals events to a handshake, and closes the descriptor only when that has ended. OnOpen
// is called after a successful handshake. After a failed one neither OnOpen nor OnClose is called. From OnOpen on only
// the loop calls tls.Conn, which crypto/tls makes possible:
//
//   - Read can be repeated after a temporary error, and an empty socket is one (errAgain). Every other error is final,
//     and is reported after the bytes that came before it.
//   - Decrypted bytes wait inside tls.Conn without an event, so a connection stays readable until errAgain.
//   - Read also writes: answers to key updates, and alerts. So Write accepts everything, into charged memory. A peer
//     that does not read these bytes is closed.
//   - Answers are encrypted as the socket takes them, 63 KiB at a time or up to 252 KiB if it has room for that, and
//     count as unsent until the socket has them. Ranges of files are read first, because sendfile cannot encrypt.
//   - Go never renews its keys. So a connection ends when its key has encrypted as much as it may (ErrKeyUsed), once
//     all delivered requests are answered. Clients connect again.
//
// # Strangers
//
// On a listener with TLS or logins a peer is a stranger until its handshake has succeeded, or until Conn.Trust was
// called. Its frames may have 64 KiB, it must finish within LoginTimeout, and there may be MaxStrangers of them. When
// all places are taken, a new client gets that of a stranger that has been silent for a second, from the address that
// has the most. The time is shorter if one address has most of the places. If no stranger has been silent for that
// long, clients wait in the kernel's queue. A connection that waits for the server is not silent, and while a quarter
// of the places do so, no stranger is closed for another.
//
// # Close protocol
//
//  1. Close changes the state from open to closing. A call that finds another state does nothing, so OnClose reports the
//     first reason. From here on no frame is delivered, not even one that was read together with earlier ones.
//  2. The thread that changed the state posts the connection to its loop. Only the loop's thread closes the descriptor,
//     so no thread can use a descriptor that is being closed.
//  3. On the loop, answers whose turn has come get one chance to be written. Then every response is dropped and its owners
//     are released, the connection leaves the lists, and OnClose is called.
//  4. Closing a socket with unread bytes resets the connection and destroys answers that are still in the kernel. So the
//     loop shuts down its side and the descriptor lingers: what the peer sends is read and discarded. That ends when the
//     peer closes, when its kernel has confirmed all answers (checked every 100 ms), or after a second. Then the descriptor
//     is closed and the connection no longer counts against the limits.
//  5. Reply, Skip, Pause, Resume and Frame.Release still work on a closed connection and only release memory. A Conn is
//     never reused.
//  6. The kernel may give the number of the descriptor to the next connection while events of the old one are still
//     queued. So every event carries the generation of its registration, and events of another generation are dropped.
//
// # Memory
//
// Bytes are received into the loop's landing chunk, off the Go heap, and frames are delivered without a copy. A half
// frame is one that has not come completely. A connection without one holds no receive memory. A half frame moves to a
// chunk of its own, which grows with the bytes that have come, not with the length that was announced. Free chunks keep
// their pages for the next frame, up to a quarter of the budget, and lose them after a second without use. All chunks,
// and answers that cannot leave, are charged to Options.TotalMemory, here T:
//
//   - A frame that announced L bytes may take memory only while min(T/8, L/4) stays free. So large frames are refused
//     first, and small ones still get memory.
//   - It may grow only while all half frames together claim at most T - 4L, or a share of T if that is more: an eighth,
//     or three eighths if its peer is trusted and was answered before. Beyond that only a frame may grow that claims
//     more than all others together. So thousands of connections that announce 100 MB hold little, and one that sends
//     them gets through.
//   - A half frame claims what it holds. If its peer was answered before, it claims its whole length as soon as a small
//     part has come. So frames that do not fit together come one after the other, instead of each waiting for what the
//     others hold.
//   - A connection that is refused memory is not read until some is free. If that takes longer than a second, the
//     oldest half frames are closed (ErrShed) until half of what they claim is free. Each must be a second old, or five
//     if its peer was answered before. The frame of such a peer does not age while it waits for its turn with little
//     memory, or arrives at 4 MiB/s. An honest but slower sender on a machine under attack is closed too. If
//     answers that wait for an earlier one have the memory, the connection with the most of them is closed
//     (ErrSlowReader), one after the other.
//   - Frames are parked if the handler pauses their connection while it holds 64 KiB or more. While parked frames have a quarter
//     of T, and three quarters are in use, such a connection begins no further frame, unless it has parked less than half
//     of the average. So peers that wait for a disk or another node take turns, and leave the rest to the others (parked.go).
//   - A whole frame that was put back may wait long for an earlier request of its peer. It counts as a half frame and
//     may be closed like one.
//   - Above 7/8 of T, and while there are very many half frames, only a kilobyte is received at a time from a
//     connection without one, because bytes that have come cannot be refused.
//   - The landing chunks have their own reserve on top of T, so whole small frames are served whatever half frames
//     hold.
//
// With several loops each keeps a stock of the chunks that it has used, a sixteenth of T over all, so that it needs no lock
// or counter of the others (stock.go). Stocks exist only while less than a quarter of T is in use.
//
// Frames that the handler keeps, and answers that the peer has not taken, count
// against Options.ConnMemory; above it the connection is not read.
//
// The memory of a released frame receives the bytes of any connection next. In tests and race builds Frame.Release
// overwrites it at once, so that a handler that reads it too late always fails.
//
// # Answers
//
// Parts of a Response that are memory of others (AppendMem) are written without a copy. What the socket does not take
// stays pinned for at most Options.PinTimeout and is then copied into memory that is charged to the connection. So a
// slow reader never holds the engine's buffers; over budget its connection is closed (ErrSlowReader). The same holds
// for answers that wait for an earlier one. Answers that keep to Conn.AnswerRoom make that rare.
//
// File parts are sent by sendfile, at most 256 KiB a call, with MSG_MORE on the bytes before them. The caller must make
// file ranges resident first, because a sendfile that reads from the disk blocks the loop. The page cache that sockets
// hold for such ranges is charged to Options.FileMemory (page_cache.go).
//
// # Deadlines
//
// A half frame must be complete within FrameTimeout plus what its bytes take at 32 KiB/s. A peer must take some byte of
// its answer every WriteTimeout. A connection with nothing under way is closed after IdleTimeout. Time during which the
// server itself does not read does not count.
//
// # Threads
//
// A loop is a goroutine locked to its thread. Everything here is for that thread
// only, except Loop.Post, Loop.Defer, Loop.Wake, Conn.Close, Conn.Closed, Frame.Release and the methods of
// Server.
package netpoll
