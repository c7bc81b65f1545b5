// Package backupcmd is REDOUBT BACKUP and REDOUBT RESTORE. A backup is the only command that writes several replies: it
// streams the data, paced by the client.
package backupcmd

import (
	"errors"
	"io"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Session *session.Session
	Client  Client
	Backend Backend
}

// Client is the caller's connection.
type Client interface {
	// SendAll sends the replies and waits until the socket has taken them. It returns false if the connection is lost.
	SendAll() bool
	// SetWriteTimeout sets the write deadline to d from now, or clears it if d is 0.
	SetWriteTimeout(d time.Duration)
}

// Backend is the family's part of resp.Backend.
type Backend interface {
	Leading() bool
	Loading() bool
	Importing() bool
	ConfirmRead() error
	WriteBackup(w io.Writer) error
	Restore(step string, id uint64, n int64, part []byte) (command.Outcome, error)
	Restoring() RestoreInfo
	CheckRestoreMemory(memory int64, dropFirst bool) error
	RestoredAt(id uint64) uint64
}

// RestoreInfo is the JSON reply of REDOUBT RESTORE STATUS.
type RestoreInfo struct {
	// ID identifies the current restore, or is 0 if there is none. Bytes is the size of its file.
	ID       uint64 `json:"id"`
	Bytes    int64  `json:"bytes"`
	Received int64  `json:"came"`
	// Loaded is set once this node has received and loaded the whole file. Problem says why it cannot.
	Loaded  bool   `json:"loaded"`
	Problem string `json:"problem,omitempty"`
	// Restored is the ID of the last restore that has taken effect.
	Restored uint64 `json:"restored"`
	// Awaited is set while the cluster serves no data before its first restore (await-restore).
	Awaited bool `json:"awaited,omitempty"`
	// MemoryLimit is that of the smallest member, if one is known. REDOUBT RESTORE CHECK is then available.
	MemoryLimit int64 `json:"memory_limit,omitempty"`
}

const flags = command.Admin | command.NoScript | command.NoMulti | command.SkipSlowlog

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{Extends: "redoubt", Subs: []commands.Entry[Env]{
	commands.New("cluster", "redoubt|backup", 2, flags, "0.1.0", Env.backup,
		"Streams a backup of this node's data as a series of strings. An empty one marks the end.").
		WithComplexity("O(N) for N keys").As(effect.OwnProtocol),
	commands.New("cluster", "redoubt|restore (BEGIN id:integer bytes:integer | PART id:integer offset data | "+
		"END id:integer | DROP id:integer | STATUS | CHECK memory:integer [DROPFIRST] | KEYS description)", -3, flags, "0.1.0",
		Env.restore, "Uploads a backup in parts, and then replaces the data with it.").
		WithComplexity("O(N) for N bytes").As(effect.OwnProtocol),
}}}

// writeTimeout is how long a client may take to read one chunk of a backup. The backup pins the old version of
// everything that changes meanwhile.
const writeTimeout = time.Minute

func (e Env) backup(w *wire.Writer, _ [][]byte) {
	switch {
	case e.Session.Reply != session.ReplyOn:
		w.Error("ERR a backup requires CLIENT REPLY ON")
		return
	case e.Backend.Loading(): // The state is older than before the restart.
		w.Error("LOADING this node has not caught up with the cluster since it started")
		return
	}
	if !e.Client.SendAll() { // Earlier replies go first.
		e.Session.Quit = true
		return
	}
	out := &sender{client: e.Client, w: w}
	if err := e.Backend.WriteBackup(out); err != nil {
		w.Error("ERR backup: " + err.Error())
	} else {
		w.Bulk(nil)
	}
	e.Session.Quit = e.Session.Quit || out.err != nil
	e.Client.SetWriteTimeout(0)
}

// sender sends each piece as a reply of its own, so that the client paces it.
type sender struct {
	client Client
	w      *wire.Writer
	err    error
}

var errClosing = errors.New("resp: the server closes this connection")

// Write implements io.Writer.
func (s *sender) Write(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil // An empty string would end the backup.
	}
	s.client.SetWriteTimeout(writeTimeout)
	s.w.Bulk(b)
	if !s.client.SendAll() {
		s.err = errClosing
		return 0, s.err
	}
	return len(b), nil
}

// errNeedsLeader takes the place of READONLY at the standalone port, where clients must not take a node for a replica.
const errNeedsLeader = "ERR restore: connect to the leader's main port; nothing was done"

// failureText returns the error reply for a step that was not applied.
func (e Env) failureText(outcome command.Outcome, err error) string {
	text := writes.OutcomeText(outcome, err)
	if wire.ErrorCode(text) == "READONLY" && e.Session.Standalone() {
		return errNeedsLeader
	}
	return text
}

// restore is REDOUBT RESTORE.
func (e Env) restore(w *wire.Writer, args [][]byte) {
	step, b := strings.ToLower(string(args[2])), e.Backend
	switch {
	case b.Leading() && b.Loading() && !b.Importing(): // The last step is being applied.
		w.Error(role.ErrLoading)
		return
	case step == "status" && len(args) == 3:
		e.restoreStatus(w)
		return
	case step == "keys" && len(args) == 4: // Chosen keys come as ordinary writes. This step only makes their audit line.
		w.Simple("OK")
		return
	case step == "check":
		e.checkRestore(w, args[3:])
		return
	}
	want, known := map[string]int{"begin": 5, "part": 6, "end": 4, "drop": 4}[step]
	if !known || len(args) != want {
		w.Error(command.ErrSyntax)
		return
	}
	id, ok := command.ParseInt(args[3])
	var n int64
	if ok && want > 4 {
		n, ok = command.ParseInt(args[4])
	}
	if !ok || id <= 0 || n < 0 {
		w.Error(command.ErrNotInteger)
		return
	}
	var part []byte
	if want > 5 {
		part = args[5]
	}
	outcome, err := b.Restore(step, uint64(id), n, part)
	switch text := e.failureText(outcome, err); {
	case outcome == command.Applied:
		if step == "end" {
			w.Notes().Logged(callnotes.Position{Index: b.RestoredAt(uint64(id))})
		}
		w.Simple("OK")
	case strings.HasPrefix(text, "CLUSTERDOWN"): // The cluster is up; the leader refused the step.
		w.Error("ERR restore: " + err.Error() + "; nothing was done")
	default:
		w.Error(text)
	}
}

// checkRestore is REDOUBT RESTORE CHECK memory [DROPFIRST]. It changes nothing.
func (e Env) checkRestore(w *wire.Writer, args [][]byte) {
	dropFirst := len(args) == 2 && strings.EqualFold(string(args[1]), "dropfirst")
	if len(args) != 1 && !dropFirst {
		w.Error(command.ErrSyntax)
		return
	}
	memory, ok := command.ParseInt(args[0])
	if !ok || memory < 0 {
		w.Error(command.ErrNotInteger)
		return
	}
	if err := e.Backend.CheckRestoreMemory(memory, dropFirst); err != nil {
		w.Error("ERR " + err.Error())
		return
	}
	w.Simple("OK")
}

// restoreStatus is a linearizable read, so a step that it does not show has not been applied and never will be.
func (e Env) restoreStatus(w *wire.Writer) {
	if err := e.Backend.ConfirmRead(); err != nil {
		w.Error(e.failureText(command.Refused, err))
		return
	}
	commands.ReplyJSON(w, e.Backend.Restoring())
}
