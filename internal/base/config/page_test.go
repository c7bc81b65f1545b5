package config

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/CONFIGURATION.md anew")

const (
	pagePath  = "../../../docs/reference/CONFIGURATION.md"
	pageIntro = `# Configuration

Settings use Redis's names where they exist. Set them in a file in redis.conf syntax (` + "`redoubt server --config FILE`" + `) or with
flags of the same names (` + "`--maxmemory 1gb`" + `), which take precedence. CONFIG GET and CONFIG SET work on one node at a time,
except for the [settings that a cluster keeps](../operate/SETTINGS.md)
and [keyspace events at the standalone port](../build/STANDALONE_PORT.md#what-covers-all-nodes).
Passwords may come from the environment: ` + "`REDOUBT_REQUIREPASS`, `REDOUBT_MASTERAUTH`, `REDOUBT_MASTERAUTH_ALTERNATE`" + `.
With ` + "`_FILE`" + ` at its end, such a variable names a file that has the password; a final line break is dropped.
Text files may have Unix or Windows line ends, and may be in UTF-16 if they begin with a byte order mark.

All invalid lines are reported before the server starts, with suggestions for misspelled names. Directives of Valkey or other
Redis versions are ignored with a warning. ` + "`redoubt server --config FILE --check-config`" + ` lists them and exits.

"Restart" marks settings that CONFIG SET cannot change, "kept" those that the cluster keeps in its log, and "all nodes" the others
that must be the same on every node.

This page is generated from the table of settings by ` + "`go test ./internal/base/config -rewrite`" + `; a test fails when it is out of date.
`
)

func TestPageIsFresh(t *testing.T) {
	page := settingsPage()
	if *rewrite {
		testenv.Must(t, os.WriteFile(pagePath, []byte(page), 0o644))
		return
	}
	there := testenv.ReadFile(t, pagePath)
	if string(there) != page {
		t.Error("docs/reference/CONFIGURATION.md is out of date: go test ./internal/base/config -rewrite")
	}
}

func settingsPage() string {
	var b strings.Builder
	b.WriteString(pageIntro)
	for _, section := range Sections {
		fmt.Fprintf(&b, "\n## %s\n\n| setting | default | description | change |\n| --- | --- | --- | --- |\n", section.Title)
		for _, s := range section.Settings {
			if !s.Hidden && s.NoEffect == "" {
				fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", s.Name, pageDefault(s), pageText(s), pageChange(s))
			}
		}
	}
	b.WriteString("\n## Accepted without effect\n\nThese are accepted so that Redis configurations and clients work unchanged. `--check-config` explains each one in your file.\n\n")
	var names []string
	for _, s := range table {
		if !s.Hidden && s.NoEffect != "" {
			names = append(names, "`"+s.Name+"`")
		}
	}
	b.WriteString(strings.Join(names, ", ") + "\n")
	b.WriteString("\nSome of them cannot be ignored safely, so a file, a flag and CONFIG SET take only the values that describe what Redoubt does:\n\n" +
		"| setting | values | why |\n| --- | --- | --- |\n")
	for _, name := range []string{"locale-collate", "stream-idmp-duration", "stream-idmp-maxsize"} {
		s, _ := Lookup(name)
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", name, s.Expects(), s.NoEffect)
	}
	return b.String()
}

func pageDefault(s *Setting) string {
	if s.Default == "" {
		return ""
	}
	if n, err := strconv.ParseInt(s.Default, 10, 64); err == nil && s.Kind == Memory && n > 0 && n%(1<<20) == 0 {
		return fmt.Sprintf("`%dmb`", n>>20)
	}
	text := "`" + s.Default + "`"
	if s.Unit != "" && s.Default != "0" && s.Kind != Special {
		text += " " + s.Unit
	}
	return text
}

func pageText(s *Setting) string {
	text := strings.ReplaceAll(s.Doc, "|", "\\|")
	if s.Kind == Enum || s.Kind == EnumSet {
		text += ": `" + strings.Join(s.Enum, "`, `") + "`"
	}
	return text
}

func pageChange(s *Setting) string {
	var notes []string
	if s.Change == OnRestart || s.Change == Never {
		notes = append(notes, "restart")
	}
	if IsKeepable(s.Name) || s.Name == keptsettings.Password {
		notes = append(notes, "kept")
	} else if s.ClusterWide {
		notes = append(notes, "all nodes")
	}
	return strings.Join(notes, ", ")
}
