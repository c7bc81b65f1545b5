package provision

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const nextSteps = `%[1]s has the cluster's secrets. Keep it safe, for further nodes and renewals.

Copy each server's file:
  for h in %[2]s; do scp %[1]s/$h.node %[3]s:redoubt.node; done
On each of these servers:
  sudo redoubt install redoubt.node %[4]s && rm redoubt.node
Then here:
  . %[1]s/env && %[5]s

Install %[1]s/app.proxy in the same way on each machine of your applications.
The console is at https://%[6]s, and the password is in %[1]s/secrets/requirepass.`

func (o *Init) printNextSteps(ui *terminal.UI, p *plan) {
	changesTrust := o.NewAuthority || o.DropAuthority || o.From != ""
	hosts := strings.Join(o.Hosts, " ")
	if hosts == "" || o.Retire || changesTrust {
		hosts = strings.Join(p.Hosts, " ")
	}
	dir, target, flag := terminal.ShellQuote(filepath.Clean(o.Dir)), "$h", "--start"
	if strings.Contains(hosts, ":") {
		target = `"[$h]"`
	}
	switch {
	case o.Renew:
		flag = "--renew"
	case changesTrust:
		flag = "--authority"
	}
	check := fmt.Sprintf("redoubt cluster check --production --voters %d --patience 2m", len(p.Hosts))
	ui.Printf(nextSteps, dir, hosts, target, flag, check, net.JoinHostPort(p.Hosts[0], consolePort))
	if changesTrust && !o.DropAuthority {
		ui.Printf("Once all machines and clients trust %[1]s/ca.crt, go on with: redoubt init --renew --dir %[1]s", dir)
	}
}
