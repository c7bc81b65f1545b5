// Package members lets a command at the standalone port cover the clients of the other members (ADR 58).
//
// The client's node checks the permissions, and sends a Question to each member. A member answers with rows about its
// own clients, a page at a time. One that is down, or of a build that lacks the question, is left out. Questions and
// pages are JSON.
//
// Any goroutine may ask, but not under the state machine's lock: it waits for the network.
package members

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// Topic says what a Question is about. The values are part of the protocol between nodes.
type Topic string

// The topics, with the arguments that they take and the rows that answer them.
const (
	// Subscribers takes names of one Kind, or none for all. A row has a name and the number of its subscribers.
	Subscribers Topic = "subscribers"
	// Names takes a pattern, or none. A row has a name of one Kind that has subscribers.
	Names Topic = "names"
	// ScriptCounts takes a nodecall.Request. The text of the one row is a command.Answers.
	ScriptCounts Topic = "script-counts"
	// SubscriberCounts tells a member about the sender's subscribers; see package elsewhere. The member answers with one
	// row if it has taken the update, and with none if it lacks an earlier one.
	SubscriberCounts Topic = "subscriber-counts"
	// ListClients takes the filters of CLIENT LIST. A row has an id and its line.
	ListClients Topic = "list"
	// KillClients takes the filters of CLIENT KILL, and UnblockClient the arguments of CLIENT UNBLOCK. One row without
	// a key has the number of clients.
	KillClients   Topic = "kill"
	UnblockClient Topic = "unblock"
	// StandalonePorts takes nothing. The text of the one row is a link.Member.
	StandalonePorts Topic = "standalone-ports"
	// SyncedIndex takes nothing. A member that syncs every write has one row, whose count is its applied index.
	SyncedIndex Topic = "synced-index"
	// OpenSentinelPort takes nothing. A member whose Sentinel port needs no login has one row, with its id and that port.
	OpenSentinelPort Topic = "open-sentinel-port"
)

// Question is what a node asks of the others.
type Question struct {
	Topic Topic    `json:"topic"`
	Args  [][]byte `json:"args,omitempty"`
	// Kind is a pubsub.Kind.
	Kind uint8 `json:"kind,omitempty"`
	// Modern asks for the fields of CLIENT LIST that are newer than Redis 7.2.
	Modern bool `json:"modern,omitempty"`
	// From is the least key of the page that is wanted.
	From []byte `json:"from,omitempty"`
}

// Row is one part of an answer.
type Row struct {
	Key   []byte `json:"k,omitempty"`
	Text  []byte `json:"t,omitempty"`
	Count int64  `json:"n,omitempty"`
}

// page holds rows in the order of their keys. Next is the key of the first row that did not fit.
type page struct {
	Rows []Row  `json:"rows"`
	Next []byte `json:"next,omitempty"`
}

const (
	// pageBytesGoal is the size from which a page takes no more rows, and the most that the arguments of a question
	// should have. It keeps either within a frame, and the confirmations of reads from waiting long behind it.
	pageBytesGoal = 1 << 20
	// rowBytes is what a row or an argument takes beyond its contents.
	rowBytes = 24
)

// ErrMalformed is the answer to a question that this build does not understand.
var ErrMalformed = errors.New("the question is malformed, or of a later release")

// Fit reports whether a question can carry these arguments.
func Fit(args [][]byte) bool {
	size := 0
	for _, arg := range args {
		size += len(arg) + rowBytes
	}
	return size <= pageBytesGoal
}

// Others are the other members.
type Others struct{ backend Backend }

// Backend is the Raft node. resp.Backend describes the method.
type Backend interface {
	EachMember(ctx context.Context, talk func(ask func(question []byte) ([]byte, error)))
}

// Of returns the members that a backend can call.
func Of(backend Backend) Others { return Others{backend} }

// Ask is AskAll for a client of the standalone port. It asks nobody for a client of another port.
func (o Others) Ask(s *session.Session, q Question) []Row {
	if !s.Standalone() {
		return nil
	}
	return o.AskAll(s.Ctx, q)
}

// AskAll returns the rows of all other members that answer, in no order.
func (o Others) AskAll(ctx context.Context, q Question) (rows []Row) {
	var mu sync.Mutex
	o.backend.EachMember(ctx, func(ask func([]byte) ([]byte, error)) {
		if theirs, err := readPages(ask, q); err == nil {
			mu.Lock()
			defer mu.Unlock()
			rows = append(rows, theirs...)
		}
	})
	return rows
}

// Converse calls talk for each member at the same time, and waits for these calls.
func (o Others) Converse(ctx context.Context, talk func(ask func(Question) ([]Row, error))) {
	o.backend.EachMember(ctx, func(ask func([]byte) ([]byte, error)) {
		talk(func(q Question) ([]Row, error) { return readPages(ask, q) })
	})
}

// askPauseMax is the longest pause of AskUntil between two questions to one member.
const askPauseMax = 50 * time.Millisecond

// AskUntil asks each member again and again, until accept takes its rows or ctx ends. No member waits for another, so
// accept is called concurrently.
func (o Others) AskUntil(ctx context.Context, q Question, accept func([]Row) bool) {
	o.backend.EachMember(ctx, func(ask func([]byte) ([]byte, error)) {
		for pause := time.Millisecond; ; pause = min(2*pause, askPauseMax) {
			if rows, err := readPages(ask, q); err == nil && accept(rows) {
				return
			}
			if !tick.Sleep(ctx, pause) {
				return
			}
		}
	})
}

// Total returns the sum of the counts.
func Total(rows []Row) (n int64) {
	for _, row := range rows {
		n += row.Count
	}
	return n
}

func readPages(ask func([]byte) ([]byte, error), q Question) (rows []Row, err error) {
	for {
		question, err := json.Marshal(q)
		if err != nil {
			return nil, err
		}
		answer, err := ask(question)
		if err != nil {
			return nil, err
		}
		var p page
		if err := json.Unmarshal(answer, &p); err != nil {
			return nil, err
		}
		rows = append(rows, p.Rows...)
		if bytes.Compare(p.Next, q.From) <= 0 {
			return rows, nil
		}
		q.From = p.Next
	}
}

// Answer returns the page that a question asks for. rowsOf returns all rows, with distinct keys, and is called again
// for each page, so that a member keeps nothing between them.
func Answer(question []byte, rowsOf func(Question) ([]Row, error)) ([]byte, error) {
	var q Question
	if err := json.Unmarshal(question, &q); err != nil {
		return nil, err
	}
	rows, err := rowsOf(q)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(row Row) bool { return bytes.Compare(row.Key, q.From) < 0 })
	slices.SortFunc(rows, func(a, b Row) int { return bytes.Compare(a.Key, b.Key) })
	size := 0
	for i, row := range rows {
		if size >= pageBytesGoal {
			return json.Marshal(page{Rows: rows[:i], Next: row.Key})
		}
		size += len(row.Key) + len(row.Text) + rowBytes
	}
	return json.Marshal(page{Rows: rows})
}
