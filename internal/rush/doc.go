// Package rush orders costly work for clients that give up after a time which the server does not know.
//
// If more such work arrives than can be done, a queue in the order of arrival serves each client just as its time runs
// out. All work is then wasted, and the clients' retries keep the queue full. A Gate serves the newest client instead, which has
// most of its time left, and keeps a share for those that have shown their patience.
//
// Every layer may import the package.
package rush
