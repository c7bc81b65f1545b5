//go:build !linux

package server

import "syscall"

var execProgram = syscall.Exec
