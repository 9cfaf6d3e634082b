// Package watch has the commands that show or measure load: millrace bench, clients, producers and page.
package watch
