// Package settings has the commands of millrace config.
package settings
