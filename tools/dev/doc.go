// Package dev has no code. Its folder has the steps of CI and of a release, the scripts and the pinned tools that the Makefile runs, and their tests.
package dev
