// Package process groups what deals with the Go runtime and the operating system on behalf of the whole process: its
// memory, threads and timers.
package process
