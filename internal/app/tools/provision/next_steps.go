package provision

import (
	"net"
	"path/filepath"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// DefaultDir is the folder that the commands use without --dir.
const DefaultDir = "redoubt-cluster"

const nextSteps = `%[1]s has the cluster's secrets. Keep it safe, for further nodes and renewals.

To make the machines match it, run this, and add --package FILE if any of them lacks Redoubt:
  redoubt apply%[2]s

The console is at https://%[3]s, and the administrator's password is in %[1]s/%[4]s.`

// DirFlag returns what a command line needs in order to mean a folder.
func DirFlag(dir string) string {
	if dir = filepath.Clean(dir); dir != DefaultDir {
		return " --dir " + terminal.ShellQuote(dir)
	}
	return ""
}

func (o *Init) printNextSteps(ui *terminal.UI, p *plan) {
	dir := terminal.ShellQuote(filepath.Clean(o.Dir))
	ui.Printf(nextSteps, dir, DirFlag(o.Dir), net.JoinHostPort(p.Hosts[0], consolePort), clientSecret)
	if !folder(o.Dir).lacks(appSecret) {
		ui.Printf("Applications log in as the user app, with the password in %s/%s.", dir, appSecret)
	}
	if o.MaxMemory != "" && slices.Contains(p.Changed, "maxmemory") {
		ui.Printf(`Without apply, a cluster that runs gets its new limit from "redoubt cluster config set maxmemory".`)
	}
	if o.NewAuthority || o.From != "" {
		ui.Printf("To finish the change of the authority, run: redoubt rotate ca%s", DirFlag(o.Dir))
	}
}
