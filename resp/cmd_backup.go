package resp

import (
	"encoding/json"
	"io"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/role"
	"github.com/redoubtdb/redoubt/resp/internal/session"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
)

// Backups exports and restores the dataset.
type Backups interface {
	// WriteBackup writes the data of this node, whatever its role, as a backup.
	WriteBackup(w io.Writer) error
	// Restore runs one step of a restore on the leader: begin, part, end or drop. n is the file's length or the part's
	// offset. Steps are idempotent.
	Restore(step string, id uint64, n int64, part []byte) (command.Outcome, error)
	// Restoring returns the progress of the current restore.
	Restoring() RestoreInfo
}

// restoreChecker is optionally implemented by a Backend.
type restoreChecker interface {
	// CheckRestoreMemory returns why a backup whose keys take the given memory cannot be restored.
	CheckRestoreMemory(memory int64, dropFirst bool) error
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
	// MemoryLimit is that of the smallest member, if one is known. REDOUBT RESTORE CHECK is then available.
	MemoryLimit int64 `json:"memory_limit,omitempty"`
}

var backupCommands = []entry{
	newEntry("cluster", "redoubt|backup", 2, command.Admin|command.NoScript|command.NoMulti|command.SkipSlowlog, "0.1.0", sendBackup,
		"Streams a backup of this node's data as a series of strings. An empty one marks the end.").
		withComplexity("O(N) for N keys"),
	newEntry("cluster", "redoubt|restore (BEGIN id:integer bytes:integer | PART id:integer offset data | "+
		"END id:integer | DROP id:integer | STATUS | CHECK memory:integer [DROPFIRST])",
		-3, command.Admin|command.NoScript|command.NoMulti|command.SkipSlowlog, "0.1.0", restoreBackup,
		"Uploads a backup in parts, and then replaces the data with it.").
		withComplexity("O(N) for N bytes"),
}

// backupWriteTimeout is how long a client may take to read one chunk of a backup. The backup pins the old version of
// everything that changes meanwhile.
const backupWriteTimeout = time.Minute

func sendBackup(c *conn, _ [][]byte) {
	switch {
	case c.Reply != session.ReplyOn:
		c.w.Error("ERR a backup requires CLIENT REPLY ON")
		return
	case c.srv.backend.Loading(): // The state is older than before the restart.
		c.w.Error("LOADING this node has not caught up with the cluster since it started")
		return
	}
	if !c.sendAll() { // Earlier replies go first.
		c.Quit = true
		return
	}
	out := &backupSender{c: c}
	if err := c.srv.backend.WriteBackup(out); err != nil {
		c.w.Error("ERR backup: " + err.Error())
	} else {
		c.w.Bulk(nil)
	}
	c.Quit = c.Quit || out.err != nil
	c.setWriteTimeout(0)
}

// backupSender sends each piece as a reply of its own, so that the client paces it.
type backupSender struct {
	c   *conn
	err error
}

// Write implements io.Writer.
func (s *backupSender) Write(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil // An empty string would end the backup.
	}
	s.c.setWriteTimeout(backupWriteTimeout)
	if s.c.w.Bulk(b); !s.c.sendAll() {
		s.err = errClosing
		return 0, s.err
	}
	return len(b), nil
}

// restoreBackup is REDOUBT RESTORE.
func restoreBackup(c *conn, args [][]byte) {
	step, b := strings.ToLower(string(args[2])), c.srv.backend
	switch {
	case b.Leading() && b.Loading() && !b.Importing(): // The last step is being applied.
		c.w.Error(role.ErrLoading)
		return
	case step == "status" && len(args) == 3:
		restoreStatus(c)
		return
	case step == "check":
		checkRestore(c, args[3:])
		return
	}
	want, known := map[string]int{"begin": 5, "part": 6, "end": 4, "drop": 4}[step]
	if !known || len(args) != want {
		c.w.Error(command.ErrSyntax)
		return
	}
	id, ok := command.ParseInt(args[3])
	var n int64
	if ok && want > 4 {
		n, ok = command.ParseInt(args[4])
	}
	if !ok || id <= 0 || n < 0 {
		c.w.Error(command.ErrNotInteger)
		return
	}
	var part []byte
	if want > 5 {
		part = args[5]
	}
	outcome, err := b.Restore(step, uint64(id), n, part)
	switch text := writes.OutcomeText(outcome, err); {
	case outcome == command.Applied:
		c.w.Simple("OK")
	case strings.HasPrefix(text, "CLUSTERDOWN"): // The cluster is up; the leader refused the step.
		c.w.Error("ERR restore: " + err.Error() + "; nothing was done")
	default:
		c.w.Error(text)
	}
}

// checkRestore is REDOUBT RESTORE CHECK memory [DROPFIRST]. It changes nothing.
func checkRestore(c *conn, args [][]byte) {
	dropFirst := len(args) == 2 && strings.EqualFold(string(args[1]), "dropfirst")
	if len(args) != 1 && !dropFirst {
		c.w.Error(command.ErrSyntax)
		return
	}
	memory, ok := command.ParseInt(args[0])
	if !ok || memory < 0 {
		c.w.Error(command.ErrNotInteger)
		return
	}
	if b, ok := c.srv.backend.(restoreChecker); ok {
		if err := b.CheckRestoreMemory(memory, dropFirst); err != nil {
			c.w.Error("ERR " + err.Error())
			return
		}
	}
	c.w.Simple("OK")
}

// restoreStatus is a linearizable read, so a step that it does not show has not been applied and never will be.
func restoreStatus(c *conn) {
	if err := c.srv.backend.ConfirmRead(); err != nil {
		c.w.Error(writes.OutcomeText(command.Refused, err))
		return
	}
	text, err := json.Marshal(c.srv.backend.Restoring())
	c.replyBulk(text, err)
}
