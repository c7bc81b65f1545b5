package handover

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The new process connects to a Unix socket of the old one, which serves on until the last line:
//
//	old  one byte 'L' with each listener's descriptor, then 'E'
//	old  a line with its cluster, and in the same write 'A' if it is logged in there
//	new  one byte 'Y', once it has all that it needs
const (
	markListener = 'L'
	markEnd      = 'E'
	markLoggedIn = 'A'
	markTaken    = 'Y'

	exchangeTimeout = 30 * time.Second
	labelBytesMax   = 1 << 10
)

// Label says what a process serves.
type Label struct {
	Cluster  string
	LoggedIn bool
}

func (l Label) appendTo(b []byte) []byte {
	b = fmt.Appendln(b, l.Cluster)
	if l.LoggedIn {
		b = append(b, markLoggedIn)
	}
	return b
}

func readLabel(from io.Reader) (Label, error) {
	r := bufio.NewReader(io.LimitReader(from, labelBytesMax))
	line, err := r.ReadString('\n')
	marks, _ := r.Peek(r.Buffered())
	return Label{Cluster: strings.TrimSpace(line), LoggedIn: slices.Contains(marks, markLoggedIn)}, err
}

// HandOver offers the listeners to a process that has connected, and closes them if it takes them.
func (s *Sockets) HandOver(ctx context.Context, successor net.Conn, label Label) error {
	defer successor.Close()
	defer context.AfterFunc(ctx, func() { _ = successor.Close() })()
	_ = successor.SetDeadline(time.Now().Add(exchangeTimeout))
	s.mu.Lock()
	listeners := slices.Clone(s.used)
	s.mu.Unlock()
	for _, l := range listeners {
		if err := send(successor.(*net.UnixConn), l.(syscall.Conn)); err != nil {
			return err
		}
	}
	if _, err := successor.Write(label.appendTo([]byte{markEnd})); err != nil {
		return err
	}
	if answer, _ := bufio.NewReader(successor).ReadByte(); answer != markTaken {
		return errors.New("it has given up, and its log says why")
	}
	for _, l := range listeners {
		if unix, ok := l.(*net.UnixListener); ok {
			unix.SetUnlinkOnClose(false)
		}
	}
	s.CloseAllBut(nil)
	return nil
}

func send(to *net.UnixConn, l syscall.Conn) error {
	raw, err := l.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(descriptor uintptr) {
		_, _, err = to.WriteMsgUnix([]byte{markListener}, syscall.UnixRights(int(descriptor)), nil)
	})
	return errors.Join(closed, err)
}

// TakeOver calls open, which asks for all listeners. If a process is at path, they are inherited from it, provided that
// check accepts its label. That process stops listening only when open has succeeded.
func (s *Sockets) TakeOver(path string, check func(Label) error, open func() error) error {
	old, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: path, Net: "unix"})
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return open()
	}
	if err != nil {
		return err
	}
	defer old.Close()
	_ = old.SetDeadline(time.Now().Add(exchangeTimeout))
	label, err := s.receive(old)
	if err != nil {
		return fmt.Errorf("receive the running process's sockets: %w", err)
	}
	if err := check(label); err != nil {
		return err
	}
	if err := open(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, unwanted := range s.spare {
		_ = unwanted.Close()
	}
	_, _ = old.Write([]byte{markTaken}) // If the old process has ended meanwhile, the sockets are ours all the same.
	return nil
}

func (s *Sockets) receive(from *net.UnixConn) (Label, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	mark := make([]byte, 1)
	control := make([]byte, syscall.CmsgSpace(4))
	for {
		_, size, _, _, err := from.ReadMsgUnix(mark, control)
		if err != nil {
			return Label{}, err
		}
		if mark[0] == markEnd {
			return readLabel(from)
		}
		l, err := listenerIn(control[:size])
		if err != nil {
			return Label{}, err
		}
		s.spare = append(s.spare, l)
	}
}

func listenerIn(control []byte) (net.Listener, error) {
	if messages, _ := syscall.ParseSocketControlMessage(control); len(messages) == 1 {
		if descriptors, _ := syscall.ParseUnixRights(&messages[0]); len(descriptors) == 1 {
			return adopt(descriptors[0])
		}
	}
	return nil, errors.New("it has sent no socket")
}
