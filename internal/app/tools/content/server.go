package content

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Server answers read commands in RESP2. It belongs to one goroutine at a time.
type Server interface {
	// Pipeline returns one reply for each call. An error reply is a reply, not an error.
	Pipeline(db int, calls [][]string) ([]respclient.Value, error)
}

// OnConn reads through a connection, and leaves the database selected. It closes the connection if that fails.
func OnConn(c *respclient.Conn) Server { return &connServer{conn: c, lacks: map[string]bool{}} }

type connServer struct {
	conn *respclient.Conn
	// lacks has the commands that the server does not know. They are not sent again, since each counts as an error there.
	lacks map[string]bool
}

const unknownCommand = "ERR unknown command"

func isUnknown(v respclient.Value) bool { return errcode.OfValue(v).Is(errcode.UnknownCommand) }

// isUnavailable reports whether a call may be one that the server lacks or does not allow. Managed services have their
// own words for that, so only the code counts.
func isUnavailable(v respclient.Value) bool {
	return errcode.OfValue(v).Is(errcode.Err, errcode.NoPerm)
}

func (s *connServer) Pipeline(db int, calls [][]string) ([]respclient.Value, error) {
	return ownReplies(s, db, calls)
}

func (s *connServer) pipelineIn(w *workspace, db int, calls [][]string) ([]respclient.Value, error) {
	all := w.emptyReplies(1 + len(calls))
	replies := all[1:]
	w.text = respclient.AppendCommand(w.text[:0], "SELECT", strconv.Itoa(db))
	for i, call := range calls {
		if s.lacks[call[0]] {
			replies[i] = respclient.Value{Kind: respclient.Error, Str: unknownCommand + " " + call[0]}
		} else {
			w.text = respclient.AppendCommand(w.text, call...)
		}
	}
	// A server may stop reading until its replies are taken, so the two must overlap.
	sent := make(chan error, 1)
	go func() { sent <- s.conn.SendRaw(w.text) }()
	if err := w.receive(s.conn, all); err != nil {
		_ = s.conn.Close() // This ends the sending.
		<-sent
		return nil, err
	}
	for i, reply := range replies {
		if reply.IsError() && isUnknown(reply) {
			s.lacks[calls[i][0]] = true
		}
	}
	if err := <-sent; err != nil {
		return nil, err
	}
	// A user who may not select is in database 0.
	if first := all[0]; first.IsError() && (db != 0 || !errcode.OfValue(first).DeniesCommand("select")) {
		return nil, respclient.ReplyError(first.Str)
	}
	return replies, nil
}

// receive fills in the replies that are still missing.
func (w *workspace) receive(c *respclient.Conn, replies []respclient.Value) (err error) {
	for i := 0; i < len(replies) && err == nil; i++ {
		if replies[i].Kind == 0 {
			replies[i], w.room, err = c.ReceiveNextInto(w.room)
		}
	}
	return err
}

// OnMachine reads a state machine at its log time, and does not change it.
func OnMachine(m *fsm.Machine) Server {
	s := &machineServer{machine: m, out: wire.NewWriter()}
	s.parser = respclient.NewConn(&s.in)
	return s
}

type machineServer struct {
	machine *fsm.Machine
	out     *wire.Writer
	in      memoryConn
	parser  *respclient.Conn
}

// memoryConn has as much of a connection as respclient needs to parse replies.
type memoryConn struct {
	net.Conn
	data bytes.Reader
}

func (c *memoryConn) Read(p []byte) (int, error)    { return c.data.Read(p) }
func (*memoryConn) SetReadDeadline(time.Time) error { return nil }

var commands = sync.OnceValue(func() *command.Table {
	t := command.NewTable()
	fsm.Commands(t)
	return t
})

func (s *machineServer) Pipeline(db int, calls [][]string) ([]respclient.Value, error) {
	return ownReplies(s, db, calls)
}

func (s *machineServer) pipelineIn(w *workspace, db int, calls [][]string) ([]respclient.Value, error) {
	w.text, w.args, w.reads = w.text[:0], w.args[:0], w.reads[:0]
	for i, call := range calls {
		for _, word := range call {
			w.text = append(w.text, word...)
			w.args = append(w.args, slices.Clip(w.text[len(w.text)-len(word):]))
		}
		args := slices.Clip(w.args[len(w.args)-len(call):])
		w.reads = append(w.reads, command.Call{Spec: commands().Lookup(args), Args: args, DB: db})
		if w.reads[i].Spec == nil {
			return nil, fmt.Errorf("%s is no command on data", call[0])
		}
	}
	s.out.Reset()
	if !s.machine.View(w.reads, command.ReadOptions{NoTouch: true}, s.out) {
		return nil, errors.New("the state machine has refused a read")
	}
	s.in.data.Reset(s.out.Bytes())
	replies := w.emptyReplies(len(calls))
	return replies, w.receive(s.parser, replies)
}
