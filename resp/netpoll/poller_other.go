//go:build !linux

package netpoll

import (
	"errors"
	"syscall"
	"time"
)

// Poller exists only on Linux. Elsewhere every connection has a goroutine.
type Poller struct{}

var errNoPoller = errors.New("resp: no poller on this platform")

func New() (*Poller, error)                                  { return nil, errNoPoller }
func (*Poller) Add(syscall.RawConn, int64) error             { return errNoPoller }
func (*Poller) AddHangup(syscall.RawConn, int64) error       { return errNoPoller }
func (*Poller) Remove(syscall.RawConn) error                 { return errNoPoller }
func (*Poller) AwaitEvent() error                            { return errNoPoller }
func (*Poller) Poll(func(id int64))                          {}
func (*Poller) Wait(bool, func(id int64, hungUp bool)) error { return errNoPoller }
func (*Poller) Wake()                                        {}
func (*Poller) Close() error                                 { return nil }
func Delivered(syscall.RawConn, time.Duration) bool          { return true }
func Unsent(syscall.RawConn) int                             { return -1 }
func Unread(syscall.RawConn) int                             { return -1 }
