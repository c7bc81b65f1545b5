package auth

import (
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
)

// Log holds the entries of ACL LOG: denied commands and failed logins on this node. The zero value is ready.
type Log struct {
	mu      sync.Mutex
	entries []*LogEntry // newest first
	nextID  int64
	denials [acl.ByCertificate + 1]int64 // by reason
}

// LogEntry counts similar denials.
type LogEntry struct {
	Count                 int64
	Why                   acl.Denial
	Context, User, Client string
	// Created and At are the times of the first denial and of the last one.
	Created, At time.Time
	ID          int64
}

// As in Redis, a denial is merged into a similar entry if that is among the newest and recent enough.
const (
	groupEntriesMax = 10
	groupInterval   = time.Minute
)

// certificateEntriesMax limits the entries on certificates that name no user. The certificates of nodes and proxies
// usually name none, and must not push the other denials out of the log. For that reason too, each name has only one
// entry, however far apart its connections are.
const certificateEntriesMax = 16

// Add notes a denial and keeps the newest keep entries. client is the line of CLIENT INFO.
func (l *Log) Add(why acl.Denial, user, context, client string, now time.Time, keep int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := &LogEntry{Why: why, Context: context, User: user, Created: now, ID: l.nextID}
	isCertificate := why.Reason == acl.ByCertificate
	for i, old := range l.entries {
		if i == groupEntriesMax && !isCertificate {
			break
		}
		similar := old.Why.Reason == why.Reason && old.Why.Object == why.Object && old.Context == context && old.User == user
		if similar && (isCertificate || now.Sub(old.At) <= groupInterval) {
			e = old
			l.entries = slices.Delete(l.entries, i, i+1)
			break
		}
	}
	if e.Count == 0 {
		l.nextID++
	}
	l.denials[why.Reason]++
	e.Count++
	e.Client, e.At = client, now
	l.entries = slices.Insert(l.entries, 0, e)
	if isCertificate {
		l.dropOldCertificates()
	}
	l.entries = l.entries[:min(len(l.entries), keep)]
}

func (l *Log) dropOldCertificates() {
	seen := 0
	l.entries = slices.DeleteFunc(l.entries, func(e *LogEntry) bool {
		if e.Why.Reason != acl.ByCertificate {
			return false
		}
		seen++
		return seen > certificateEntriesMax
	})
}

// Get copies the newest n entries.
func (l *Log) Get(n int) (entries []LogEntry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries[:min(n, len(l.entries))] {
		entries = append(entries, *e)
	}
	return entries
}

// Reset drops all entries.
func (l *Log) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
}

// Denials returns how many denials had the reason. Reset does not clear that, but ResetDenials does.
func (l *Log) Denials(why acl.Reason) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.denials[why]
}

// ResetDenials is the log's part of CONFIG RESETSTAT.
func (l *Log) ResetDenials() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.denials[:])
}
