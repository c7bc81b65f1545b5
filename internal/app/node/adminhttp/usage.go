package adminhttp

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/measure/keyusage"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// countTimeMax turns a count of all keys into a sample while the answer can still be written.
const countTimeMax = writeTimeout - time.Minute

// usageView is a report on the keys that the user may read. Partial is set if there may be others.
type usageView struct {
	*keyusage.Report
	Partial bool `json:"partial"`
}

// usage sums up the keys of this node. It runs ordinary commands on the user's connection.
func (s *Server) usage(w http.ResponseWriter, r *http.Request, conn *respclient.Conn) {
	var in struct{ All bool }
	if !readJSON(w, r, &in) {
		return
	}
	if !s.measuring.TryLock() {
		http.Error(w, "this node is measuring its keys for another request; try again later", http.StatusTooManyRequests)
		return
	}
	defer s.measuring.Unlock()
	visible := s.visibilityOf(r)
	o := keyusage.ScanOptions{Wants: visible.showsKey, KeysMax: keyusage.SampleKeys, TimeMax: keyusage.SampleTime}
	if in.All {
		o.KeysMax, o.TimeMax = 0, countTimeMax
	}
	view, node := usageView{Partial: !visible.showsAll()}, &pipeliner{conn: conn}
	var databases []keyusage.Database
	for _, db := range s.o.Databases() {
		if node.isDenied(db) {
			view.Partial = true
		} else {
			databases = append(databases, keyusage.Database{Server: node, Number: db})
		}
	}
	tree := keyusage.NewTree(keyusage.DefaultSeparators)
	if err := tree.Scan(r.Context(), databases, o); err != nil {
		writeError(w, err)
		return
	}
	view.Report = tree.Report(keyusage.Detail{Depth: 4, Limit: 12, Largest: 10})
	writeJSON(w, view)
}

// pipeliner sends many reads at once.
type pipeliner struct {
	conn *respclient.Conn
	db   int // the one that is selected
}

// isDenied reports whether the user is kept out of a database.
func (p *pipeliner) isDenied(db int) bool {
	replies, err := p.Pipeline(db, [][]string{{"SCAN", "0", "COUNT", "1"}})
	if err != nil {
		return strings.HasPrefix(err.Error(), "NOPERM")
	}
	return strings.HasSuffix(replies[0].Str, "access database")
}

// Pipeline answers null for a key that has moved to another shard.
func (p *pipeliner) Pipeline(db int, calls [][]string) ([]respclient.Value, error) {
	if db != p.db {
		if _, err := do(p.conn, "SELECT", strconv.Itoa(db)); err != nil {
			return nil, err
		}
		p.db = db
	}
	replies, err := p.exchange(calls)
	if err != nil || !slices.ContainsFunc(replies, isMoved) {
		return replies, err
	}
	if _, err := do(p.conn, "READONLY"); err != nil { // A follower with cluster-enabled needs it.
		return nil, err
	}
	replies, err = p.exchange(calls)
	for i := range replies {
		if isMoved(replies[i]) {
			replies[i] = respclient.Value{Kind: respclient.Null}
		}
	}
	return replies, err
}

// exchange receives while it sends, because the server may stop reading until its replies are taken.
func (p *pipeliner) exchange(calls [][]string) (replies []respclient.Value, err error) {
	var request []byte
	for _, call := range calls {
		request = respclient.AppendCommand(request, call...)
	}
	sent := make(chan error, 1)
	go func() { sent <- p.conn.SendRaw(request) }()
	replies = make([]respclient.Value, len(calls))
	for i := range replies {
		if replies[i], err = p.conn.Receive(); err != nil {
			_ = p.conn.Close() // This ends the sending.
			break
		}
	}
	return replies, cmp.Or(err, <-sent)
}
