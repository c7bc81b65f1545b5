package resp_test

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// A backup keeps its position in a pipeline, and ends with an empty string.
func TestBackupInPipeline(t *testing.T) {
	bothways.Run(t, testBackupInPipeline)
}

func testBackupInPipeline(t *testing.T) {
	s := resptest.Start(t)
	c := respclient.NewConn(dialEitherWay(t, s))
	value := strings.Repeat("long ", 100_000)
	expect(t, c, "OK", "SET", "k", value)
	sendRaw(t, c, "ECHO before\r\nREDOUBT BACKUP\r\nECHO behind\r\n")
	var all strings.Builder
	receive := func() string {
		v, err := c.Receive()
		if err != nil || v.IsError() {
			t.Fatalf("%+v, %v", v, err)
		}
		return v.Str
	}
	if got := receive(); got != "before" {
		t.Fatalf("%.40q instead of the reply before", got)
	}
	for piece := receive(); piece != ""; piece = receive() {
		all.WriteString(piece)
	}
	if v, err := c.Receive(); err != nil || v.Str != "behind" {
		t.Errorf("behind it: %.40q, %v", v.Str, err)
	}
	if b := all.String(); !strings.HasPrefix(b, "REDIS0010") || !strings.Contains(b, value) || !strings.Contains(b, "redoubt-sums") {
		t.Errorf("%d bytes, beginning with %.20q", len(b), b)
	}
	sendRaw(t, c, "CLIENT REPLY SKIP\r\nREDOUBT BACKUP\r\nECHO behind\r\n")
	if v, err := c.Receive(); err != nil || v.Str != "behind" {
		t.Errorf("a backup without replies, and then: %.40q, %v", v.Str, err)
	}
}

func TestRestoreSyntax(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	for words, want := range map[string]string{
		"REDOUBT RESTORE": "ERR wrong number of arguments for 'redoubt|restore' command", "REDOUBT RESTORE NOW": "ERR syntax error",
		"REDOUBT RESTORE BEGIN 1": "ERR syntax error", "REDOUBT RESTORE END 1 2": "ERR syntax error",
		"REDOUBT RESTORE BEGIN x 1": "ERR value is not an integer or out of range", "REDOUBT RESTORE PART 1 -1 x": "ERR value is not an integer or out of range",
		"REDOUBT RESTORE END 0": "ERR value is not an integer or out of range",
		"REDOUBT RESTORE CHECK": "ERR syntax error", "REDOUBT RESTORE CHECK 1 NOW": "ERR syntax error",
		"REDOUBT RESTORE CHECK -1": "ERR value is not an integer or out of range", "REDOUBT RESTORE CHECK 1 DROPFIRST": "OK",
		"REDOUBT RESTORE DROP 1": "ERR restore: a cluster in memory restores nothing; nothing was done",
	} {
		if v, err := c.Do(strings.Fields(words)...); err != nil || v.Str != want {
			t.Errorf("%s: %q, %v; want %q", words, v.Str, err, want)
		}
	}
	if got := text(t, c, "REDOUBT", "RESTORE", "STATUS"); got != `{"id":0,"bytes":0,"came":0,"loaded":false,"restored":0}` {
		t.Errorf("%s", got)
	}
}
