package handoff

import "runtime"

// GrowStack gives a new goroutine the stack that a command needs. That is cheap while the stack is empty, whereas
// growing it later copies and adjusts every frame.
//
//go:noinline
func GrowStack() {
	var frame [4 << 10]byte
	runtime.KeepAlive(&frame)
}
