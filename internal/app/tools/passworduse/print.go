package passworduse

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const shownDigits = 12

func short(hash string) string { return hash[:min(len(hash), shownDigits)] }

const silentProxy = "a proxy on %s is older than this release or has no login of its own, so its clients are missing " +
	"if they have been idle since a failover"

// Print writes a table with a row for each password and host, and then says what the table does not cover.
func (s *Survey) Print(w io.Writer) error {
	table := terminal.NewTable(w)
	err := terminal.PrintText(table, "USER\tPASSWORD\tLAST USE\tCLIENT\n")
	for _, p := range s.Passwords {
		name := short(p.Hash)
		if p.Removed {
			name += " (removed)"
		}
		row := func(when, who string) {
			err = errors.Join(err, terminal.PrintText(table, "%s\t%s\t%s\t%s\n", p.User, name, when, who))
		}
		for _, c := range p.Clients {
			row(lastUse(c), origin(c))
		}
		if len(p.Clients) == 0 {
			row("none seen", "-")
		} else if p.More {
			row("-", "further hosts")
		}
	}
	err = errors.Join(err, table.Flush())
	for _, line := range s.limits() {
		err = errors.Join(err, terminal.PrintText(w, "%s\n", line))
	}
	return err
}

func (s *Survey) limits() (lines []string) {
	var spans []string
	for _, n := range s.Nodes {
		if n.Missing == "" {
			spans = append(spans, formatAge(n.SpanMillis)+" at "+n.Name)
		} else {
			lines = append(lines, "warning: "+n.Name+" "+n.Missing)
		}
	}
	for _, host := range s.SilentProxies {
		lines = append(lines, "warning: "+fmt.Sprintf(silentProxy, host))
	}
	if len(spans) == 0 {
		return lines
	}
	return append([]string{"a node's record begins when it starts, and covers " + strings.Join(spans, ", ")}, lines...)
}
