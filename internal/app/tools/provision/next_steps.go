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

// retireSteps are those of docs/operate/MACHINES.md. The proxies come first, so that each always knows a member.
const retireSteps = `%[1]s no longer has %[6]s. That removes no node from the cluster, so go on as follows.

Copy %[1]s/app.proxy to each machine of your applications, and run there:
  sudo redoubt install app.proxy && rm app.proxy && sudo systemctl restart redoubt-proxy
Remove the retired nodes, leaving out any that you have removed already:
  . %[1]s/env && for h in %[6]s; do redoubt cluster remove $h || break; done
On each server that was removed:
  sudo systemctl disable --now redoubt
Copy each remaining server's file:
  for h in %[2]s; do scp %[1]s/$h.node %[3]s:redoubt.node; done
On each of these servers:
  sudo redoubt install redoubt.node && rm redoubt.node
If that asks for a restart, run here:
  redoubt cluster roll --restart-command 'ssh {host} sudo systemctl restart redoubt'
Make sure that "redoubt cluster status" lists no retired node, because the check accepts more than %[4]d voters. Then:
  %[5]s`

const limitSteps = `A cluster that runs takes no new maxmemory from its files in %[1]s. To change its limit, run:
  . %[1]s/env && redoubt cluster config set maxmemory %[2]s`

// printNextSteps is given the limit that the folder had before, which is empty for a new folder.
func (o *Init) printNextSteps(ui *terminal.UI, p *plan, formerLimit string) {
	if o.MaxMemory == "" || formerLimit == "" || o.From != "" {
		o.printInstallSteps(ui, p)
		return
	}
	dir := terminal.ShellQuote(filepath.Clean(o.Dir))
	onlySettings := len(o.Hosts) == 0 && !o.Renew && !o.NewAuthority && !o.DropAuthority
	if onlySettings {
		ui.Printf("For servers that are not installed yet, this prints the steps: redoubt init --dir %s", dir)
	} else {
		o.printInstallSteps(ui, p)
	}
	if onlySettings || p.MaxMemory != formerLimit {
		ui.Printf(limitSteps, dir, terminal.ShellQuote(p.MaxMemory))
	}
}

func (o *Init) printInstallSteps(ui *terminal.UI, p *plan) {
	changesTrust := o.NewAuthority || o.DropAuthority || o.From != ""
	hosts := strings.Join(o.Hosts, " ")
	if hosts == "" || o.Retire || changesTrust {
		hosts = strings.Join(p.Hosts, " ")
	}
	// Without the braces, zsh would take the ":r" of "$h:redoubt.node" for a modifier of the variable.
	dir, target, flag := terminal.ShellQuote(filepath.Clean(o.Dir)), "${h}", "--start"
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
	if o.Retire {
		ui.Printf(retireSteps, dir, hosts, target, len(p.Hosts), check, strings.Join(o.Hosts, " "))
		return
	}
	ui.Printf(nextSteps, dir, hosts, target, flag, check, net.JoinHostPort(p.Hosts[0], consolePort))
	if changesTrust && !o.DropAuthority {
		ui.Printf("Once all machines and clients trust %[1]s/ca.crt, go on with: redoubt init --renew --dir %[1]s", dir)
	}
}
