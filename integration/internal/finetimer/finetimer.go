//go:build linux

// Package finetimer sleeps for fractions of a millisecond, to imitate the delays of a network. Go rounds its own timers
// up to a millisecond in an idle process.
package finetimer

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Timer belongs to one goroutine.
type Timer struct {
	fd   int // Asking the file for its descriptor would make reads block a thread.
	file *os.File
}

// New returns a timer, which the caller must close.
func New() (*Timer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return &Timer{fd, os.NewFile(uintptr(fd), "timerfd")}, nil
}

// SleepUntil returns at the time due, or at once if that has passed.
func (t *Timer) SleepUntil(due time.Time) {
	left := time.Until(due)
	if left > 0 && unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil) == nil {
		_, _ = t.file.Read(make([]byte, 8))
	}
}

// Close releases the timer.
func (t *Timer) Close() error { return t.file.Close() }
