package resp

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/measure/writetime"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/resp/info"
)

// Lone has the methods of a Backend that only a node of a cluster can fill with meaning. A backend that is no more than
// a state machine embeds it. Its zero value is ready for use.
type Lone struct {
	transfers leadership.Machine
	times     writetime.Tracker
}

// There are no other members.

func (l *Lone) Transfers() *leadership.Machine { return &l.transfers }
func (*Lone) Replicas() []Replica              { return nil }
func (*Lone) ProbeReplicas()                   {}
func (*Lone) LeaderAddr() string               { return "" }
func (*Lone) Member(string) bool               { return false }
func (*Lone) Removed() bool                    { return false }
func (*Lone) Rival() string                    { return "" }
func (*Lone) MissingMajority() string          { return "" }
func (*Lone) JoinFailure() string              { return "" }
func (*Lone) Lagging() string                  { return "" }
func (*Lone) Withdrawn() error                 { return nil }
func (*Lone) Drained(string) bool              { return false }
func (*Lone) TransferInProgress() bool         { return false }
func (*Lone) RecentlyTransferred() bool        { return false }
func (*Lone) QuorumMember() link.QuorumMember  { return noQuorum{} }
func (*Lone) MayBeCalled() bool                { return false }
func (*Lone) Challenge(string) string          { return rand.Text() }

func (*Lone) HasEnded(context.Context, string) bool                          { return false }
func (*Lone) FindMember(context.Context, string) (_, _ string, ok bool)      { return "", "", false }
func (*Lone) AskLeader(context.Context, []byte) ([]byte, error)              { return nil, nil }
func (*Lone) AnswerProof(_ context.Context, _, _, _ string) (string, error)  { return "", ErrNoProof }
func (*Lone) CheckCall(_, _ string, _ []string) error                        { return ErrNoSecret }
func (*Lone) EachMember(context.Context, func(func([]byte) ([]byte, error))) {}

type noQuorum struct{}

func (noQuorum) ReadQuorum() *link.ReadQuorum           { return nil }
func (noQuorum) ShortWay() *link.ShortWay               { return nil }
func (noQuorum) AwaitVouched()                          {}
func (noQuorum) Term() link.TermReply                   { return link.TermReply{} }
func (noQuorum) PrepareRead(_ uint64, done func(error)) { done(command.ErrNotConfirmed) }

// There are no other shards.

var errNoShards = errors.New("this node cannot reach the other shards")

func (*Lone) Throttled(int) bool                                          { return false }
func (*Lone) WriteDelay(_, _ int) time.Duration                           { return 0 }
func (*Lone) ShardMembers(context.Context, string) ([]link.Member, error) { return nil, errNoShards }
func (*Lone) Targets(context.Context) ([]link.TargetGroup, error)         { return []link.TargetGroup{}, nil }
func (*Lone) PinSlots(context.Context, link.Pin) (bool, error)            { return false, errNoShards }

func (*Lone) SearchShards(context.Context, [][]byte) ([]command.SearchShare, string) {
	return nil, "ERR " + errNoShards.Error()
}

func (*Lone) ChangeIndexes(context.Context, int, [][]byte) string {
	return "ERR " + errNoShards.Error()
}

func (*Lone) ChangeDictionary(context.Context, int, [][]byte) (int64, string) {
	return 0, "ERR " + errNoShards.Error()
}

// There is no log, and no work in progress.

func (l *Lone) WriteTimes() *writetime.Tracker     { return &l.times }
func (*Lone) WritesInFlight() bool                 { return false }
func (*Lone) WriteError() error                    { return nil }
func (*Lone) MemoryIsFull() bool                   { return false }
func (*Lone) KnownCorrections() uint8              { return 0 }
func (*Lone) EstimatedLogTime() int64              { return 0 }
func (*Lone) LastSnapshot() time.Time              { return time.Time{} }
func (*Lone) HoldExpiry(time.Time)                 {}
func (*Lone) Importing() bool                      { return false }
func (*Lone) ImportInfo() (info.Import, bool)      { return info.Import{}, false }
func (*Lone) ImportedBytes() int64                 { return 0 }
func (*Lone) SourcePromoted(string, int)           {}
func (*Lone) Restoring() RestoreInfo               { return RestoreInfo{} }
func (*Lone) RestoredAt(uint64) uint64             { return 0 }
func (*Lone) CheckRestoreMemory(int64, bool) error { return nil }

func (*Lone) LoadingProgress() (loading.Progress, bool) { return loading.Progress{}, false }
func (*Lone) FeedStream(string) string                  { return "" }
func (*Lone) FeedDenial(*acl.Permissions, *command.Call) acl.Denial {
	return acl.Denial{Reason: acl.Allowed}
}
func (*Lone) FeedsAdmitToBatch(int, command.Call) bool { return true }

// There is no process with files of settings and a clock.

var errNoFiles = errors.New("this server has no files of settings")

func (*Lone) SettingsUndecided() bool                    { return false }
func (*Lone) WaitingEdits() []string                     { return nil }
func (*Lone) AwaitEviction()                             {}
func (*Lone) RewriteKept(context.Context, *string) error { return errNoFiles }
func (*Lone) ReviewConfig() ([]byte, error)              { return nil, errNoFiles }

func (*Lone) SetClockOffset(time.Duration) error {
	return errors.New("not supported: this server's clock cannot be shifted")
}
