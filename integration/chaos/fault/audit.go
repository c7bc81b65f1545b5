package fault

import (
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// auditedCommands are the commands of the faults that must get a line in the audit trail, by their first words.
var auditedCommands = []string{"FAILOVER", "SAVE", "CONFIG SET", "REDOUBT ADMIN", "REDOUBT SHARDS ADMIN"}

const (
	// auditTailBytes is how much of a log is searched. It covers more than a window of the limit on floods.
	auditTailBytes = 256 << 10
	// auditRepeatsMax is the number of repeated lines from which a node may count a command instead.
	auditRepeatsMax  = 100
	auditProblemsMax = 20
)

// auditCheck collects what the audit trails of the nodes have got wrong. Any goroutine may use it.
type auditCheck struct {
	mu       sync.Mutex
	checked  int
	problems []string
}

// AuditResult returns how many replies were compared with the audit trail, and the differences.
func (s *Shards) AuditResult() (checked int, problems []string) {
	s.audit.mu.Lock()
	defer s.audit.mu.Unlock()
	return s.audit.checked, slices.Clone(s.audit.problems)
}

// expectAudit must be called before a command is sent from an address. It returns the function that takes the reply. A
// node writes the line before it replies, so the line must be there by then.
func (n *Node) expectAudit(client net.Addr, args []string) (check func(reply respclient.Value)) {
	words := strings.Join(args, " ")
	i := slices.IndexFunc(auditedCommands, func(name string) bool { return strings.HasPrefix(words, name) })
	if i < 0 {
		return func(respclient.Value) {}
	}
	info, err := os.Stat(n.logPath())
	if err != nil {
		return func(respclient.Value) {} // The node has never run.
	}
	return func(reply respclient.Value) {
		problem := ""
		if before, since, err := readAround(n.logPath(), info.Size()); err != nil {
			problem = err.Error()
		} else {
			problem = auditProblem(before, since, auditedCommands[i], client.String(), reply)
		}
		a := &n.c.shards.audit
		a.mu.Lock()
		defer a.mu.Unlock()
		a.checked++
		if problem != "" && len(a.problems) < auditProblemsMax {
			a.problems = append(a.problems, fmt.Sprintf("audit trail of %s: %.200s: %s", n.ID, words, problem))
		}
	}
}

// readAround returns the end of what a log had up to an offset, and all that follows.
func readAround(path string, offset int64) (before, since string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", "", err
	}
	defer f.Close()
	start := max(0, offset-auditTailBytes)
	if _, err := f.Seek(start, io.SeekStart); err != nil {
		return "", "", err
	}
	text, err := io.ReadAll(f)
	cut := min(int(offset-start), len(text))
	return string(text[:cut]), string(text[cut:]), err
}

// auditProblem compares a reply with what the node has logged since the command was sent.
func auditProblem(before, since, name, client string, reply respclient.Value) string {
	var lines []string
	for line := range strings.Lines(since) {
		if strings.Contains(line, " msg=audit ") && slices.Contains(strings.Fields(line), "client="+client) {
			lines = append(lines, line)
		}
	}
	log := strings.ReplaceAll(before+since, `"`, "")
	flooded := strings.Contains(log, " msg=audit command="+name) && strings.Count(log, " msg=audit ") > auditRepeatsMax
	switch {
	case len(lines) == 0 && flooded:
		return ""
	case len(lines) != 1:
		return fmt.Sprintf("%d lines for the reply %q", len(lines), reply.Text())
	case strings.Contains(lines[0], " outcome=applied ") == reply.IsError():
		return fmt.Sprintf("the reply %q has the line %q", reply.Text(), lines[0])
	}
	return ""
}
