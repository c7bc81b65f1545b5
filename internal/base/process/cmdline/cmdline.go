// Package cmdline takes secrets out of the list of processes, which every user of a machine can read.
package cmdline

import (
	"os"
	"strings"
	"unsafe"
)

// Overwrite changes the arguments that the list of processes shows to those that mask returns. Both lack the program's
// name. Each argument must keep its length.
//
// The kernel shows the memory in which the arguments have arrived, and the strings of os.Args point into that memory.
// Overwrite therefore gives os.Args copies, with the secrets. It must be called once, before anything has kept an
// argument or a part of one.
func Overwrite(mask func(args []string) []string) {
	listed := os.Args
	os.Args = make([]string, len(listed))
	for i, arg := range listed {
		os.Args[i] = strings.Clone(arg)
	}
	for i, shown := range mask(os.Args[1:]) {
		arg := listed[1+i]
		copy(unsafe.Slice(unsafe.StringData(arg), len(arg)), shown)
	}
}

// Stars returns a star for each byte of a secret.
func Stars(secret string) string { return strings.Repeat("*", len(secret)) }
