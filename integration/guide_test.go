package integration

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const guidePage = "../docs/start/GETTING_STARTED.md"

// step is a command on the page with its expected output.
type step struct {
	server, command, prints string
}

var (
	fence    = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")
	prompt   = regexp.MustCompile(`^(server\d)\$ (.*)$`)
	confName = regexp.MustCompile(`^# (server\d):(\S+)\n`)
)

// TestReplicationGuide follows the getting-started guide on simulated servers and compares the output.
func TestReplicationGuide(t *testing.T) {
	t.Parallel()
	page := testenv.ReadFile(t, guidePage)
	g := newGuide(t)
	blocks := fence.FindAllStringSubmatch(string(page), -1)
	if len(blocks) < 10 {
		t.Fatalf("%s has %d blocks", guidePage, len(blocks))
	}
	for _, b := range blocks {
		switch kind, text := b[1], b[2]; kind {
		case "conf":
			name := confName.FindStringSubmatch(text)
			if name == nil {
				t.Fatalf("a file without a name:\n%s", text)
			}
			g.server(name[1]).write(name[2], text)
		case "console":
			g.follow(steps(t, text))
		default:
			t.Fatalf("what is a block of %s?", kind)
		}
	}
}

func steps(t *testing.T, text string) []step {
	t.Helper()
	var all []step
	for line := range strings.Lines(text) {
		if m := prompt.FindStringSubmatch(strings.TrimSuffix(line, "\n")); m != nil {
			all = append(all, step{server: m[1], command: m[2]})
			continue
		}
		if len(all) == 0 {
			t.Fatalf("no prompt before %q", line)
		}
		all[len(all)-1].prints += line
	}
	return all
}

// follow runs a block of commands, and starts over if an output does not match.
func (g *guide) follow(block []step) {
	g.t.Helper()
	var mismatch string
	testcluster.Await(g.t, "the commands print what "+guidePage+" shows", func() bool {
		for _, s := range block {
			if got := g.server(s.server).run(s.command); !s.matches(got) {
				mismatch = fmt.Sprintf("%s$ %s\nprints\n%s\nbut the page has\n%s", s.server, s.command, got, s.prints)
				return false
			}
		}
		return true
	}, func() string { return mismatch })
}

// matches compares an output with the page. There "…" matches any text within a line, or any number of lines if it
// stands alone.
func (s step) matches(got string) bool {
	pattern := regexp.QuoteMeta(s.prints)
	pattern = regexp.MustCompile(`(?m)^…\n`).ReplaceAllString(pattern, `(?:.*\n)*`)
	pattern = strings.ReplaceAll(pattern, "…", `[^\n]*`)
	return regexp.MustCompile(`\A` + pattern + `\z`).MatchString(got)
}
