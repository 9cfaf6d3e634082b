// Package dev has no code. Its folder has the scripts and the pinned tools that the Makefile runs, and their tests.
package dev
