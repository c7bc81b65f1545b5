package adminhttp

import (
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// backups holds the backups that wait to be downloaded. A browser download cannot carry the session header, and
// fetching from a script would buffer the whole file. The console therefore requests a single-use path first.
type backups struct {
	mu      sync.Mutex
	waiting map[string]*download // by token
}

// download is a backup whose first chunk has been read. The node blocks until the rest is consumed.
type download struct {
	conn   *respclient.Conn
	first  string
	expiry *time.Timer // discards a download that is never fetched
}

const (
	// backupsMax bounds the pending downloads. backupTimeout bounds the wait for the download to start and for each
	// chunk to be written, and matches the RESP server's own limit.
	backupsMax    = 16
	backupTimeout = time.Minute
)

var errBackups = errors.New("too many backups are waiting to be downloaded")

func (b *backups) put(d *download) (token string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) >= backupsMax {
		return "", errBackups
	}
	token = rand.Text()
	// The timer only closes the connection, so it may fire after the server has closed.
	d.expiry = time.AfterFunc(backupTimeout, func() {
		if d := b.take(token); d != nil {
			_ = d.conn.Close()
		}
	})
	b.waiting[token] = d
	return token, nil
}

// take removes and returns a pending download, or returns nil.
func (b *backups) take(token string) *download {
	b.mu.Lock()
	defer b.mu.Unlock()
	d := b.waiting[token]
	if d != nil {
		d.expiry.Stop()
		delete(b.waiting, token)
	}
	return d
}

// beginBackup starts the backup right away, so that the console can display a refusal.
func (s *Server) beginBackup(w http.ResponseWriter, r *http.Request) {
	conn := s.sessionConn(w, r)
	if conn == nil {
		return
	}
	conn.Timeout = backupTimeout
	first, err := do(conn, "REDOUBT", "BACKUP")
	token := ""
	if err == nil {
		token, err = s.backups.put(&download{conn: conn, first: first.Str})
	}
	if err != nil {
		_ = conn.Close()
		writeError(w, err)
		return
	}
	meta, _ := backup.ReadMeta(strings.NewReader(first.Str)) // Without them the answer claims nothing.
	writeJSON(w, begunBackup{Path: "api/backup/" + token, TimeMilli: meta.TimeMilli, Unconfirmed: meta.Unconfirmed})
}

// begunBackup tells the console where to fetch a backup, how to date it, and whether to warn. See backup.Meta.
type begunBackup struct {
	Path        string `json:"path"`
	TimeMilli   int64  `json:"time_ms,omitempty"`
	Unconfirmed string `json:"unconfirmed,omitempty"`
}

func (s *Server) sendBackup(w http.ResponseWriter, r *http.Request) {
	d := s.backups.take(r.PathValue("token"))
	if d == nil {
		http.Error(w, "this backup was already downloaded, or has expired", http.StatusNotFound)
		return
	}
	defer d.conn.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", "attachment") // the page names the file
	w.Header().Set("Cache-Control", "no-store")
	if err := d.streamTo(w); err != nil {
		s.o.Logger.Warn("console backup interrupted", "client", r.RemoteAddr, "err", err)
		panic(http.ErrAbortHandler) // Otherwise the browser would consider the file complete.
	}
}

// streamTo streams the chunks at the client's pace.
func (d *download) streamTo(w http.ResponseWriter) error {
	out := http.NewResponseController(w)
	for piece := d.first; piece != ""; {
		if err := out.SetWriteDeadline(time.Now().Add(backupTimeout)); err != nil {
			return err
		}
		if _, err := io.WriteString(w, piece); err != nil {
			return err
		}
		v, err := respclient.Check(d.conn.Receive())
		if err != nil {
			return err
		}
		piece = v.Str
	}
	return nil
}
