// Package mirror has the commands of millrace mirror.
package mirror
