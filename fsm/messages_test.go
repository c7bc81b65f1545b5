package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// mailOf returns the body of an EntryMail whose messages are their own serial numbers.
func mailOf(after, count uint64) []byte {
	body := MailHeader{Shard: "other", After: MailPosition{Serial: after}, Count: count}.Append(nil)
	for i := range count {
		body = AppendMessage(body, "news", fmt.Sprint(after+1+i))
	}
	return body
}

func TestMailIsDeliveredOnceAlsoAfterASnapshot(t *testing.T) {
	m := newTransfer(t).source
	applyNext(t, m, rawEntry(EntryMail, testTime, mailOf(0, 2)))
	m = restored(t, snapshotOf(t, m))
	var heard []string
	m.OnEvents(command.EventMessage|command.EventGap, func(_ uint64, events []command.Event) {
		for _, e := range events {
			if e.Class == command.EventGap {
				e.Message = "gap"
			}
			heard = append(heard, e.Message)
		}
	})
	for _, body := range [][]byte{mailOf(0, 3), mailOf(2, 1), mailOf(4, 1)} {
		applyNext(t, m, rawEntry(EntryMail, testTime, body))
	}
	if want := []string{"3", "gap", "5"}; !slices.Equal(heard, want) {
		t.Errorf("heard %q, want %q", heard, want)
	}
}

// Serial numbers have no holes, and do not depend on who listens.
func TestMessagesForOtherShardsAreNumbered(t *testing.T) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	script.Limits.Steps = 10_000
	m := newTransfer(t).source
	applyNext(t, m, entryOf(testTime, 0, []string{"PUBLISH", "news", "unheard"}))
	m = restored(t, snapshotOf(t, m))
	var sent []string
	m.OnEvents(command.EventMessages, func(uint64, []command.Event) {})
	m.OnMail(func(serial uint64, _, message string) { sent = append(sent, fmt.Sprint(serial, " ", message)) })
	for _, call := range [][]string{
		{"EVAL", "redis.call('PUBLISH', 'news', 'undone') while true do end", "0"},
		{"SPUBLISH", stayTag, "local"},
		{"PUBLISH", "news", "second"},
	} {
		applyNext(t, m, entryOf(testTime, 0, call))
	}
	if want := []string{"2 second"}; !slices.Equal(sent, want) {
		t.Errorf("sent %q, want %q", sent, want)
	}
}

func recordMail(rec *logRecorder) {
	rec.begin(release.LevelMail)
	found, err := AppendSlots(nil, slots.Step{Op: slots.OpFound})
	testenv.Must(rec.t, err)
	rec.log(release.LevelMail, EntrySlots, found)
	rec.must("PUBLISH news hello")
	for _, body := range [][]byte{mailOf(0, 2), mailOf(1, 2), mailOf(5, 0)} {
		rec.log(release.LevelMail, EntryMail, body)
		rec.compare()
	}
}
