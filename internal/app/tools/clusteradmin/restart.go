package clusteradmin

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

func (r *roller) restartCommand(m cluster.MemberStatus) (text string, env []string) {
	host, port, _ := net.SplitHostPort(m.RespAddr) // restartNode checks the address.
	values := map[string]string{"id": m.ID, "host": host, "resp": m.RespAddr}
	if r.shard != "" { // A command from before there were shards may use ${port} for a variable of its own.
		values["shard"], values["port"] = shardadmin.Name(r.shard), port
	}
	return expandPlaceholders(r.Command, values)
}

// goesByAddress reports whether only a node's address tells the command which node to restart.
func (r *Restart) goesByAddress() bool {
	uses := func(placeholder string) bool { return strings.Contains(r.Command, placeholder) }
	return !uses("{id}") && (uses("{host}") || uses("{resp}") || uses("{port}"))
}

func (r *roller) restartNode(ctx context.Context, m cluster.MemberStatus) error {
	name := NodeName(r.shard, m.ID)
	if r.RestartNode != nil {
		return r.RestartNode(ctx, m)
	}
	if r.Command == "" {
		r.UI.Printf("restart %s now (%s); waiting for it", name, m.RespAddr)
		return nil
	}
	if err := cluster.CheckAddress(m.RespAddr); err != nil { // ssh could take a bad address for an option.
		return err
	}
	text, env := r.restartCommand(m)
	r.UI.Printf("restarting %s: %s", name, text)
	cmd := exec.CommandContext(ctx, "sh", "-c", text)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = r.UI.Progress.Out, r.UI.Progress.Out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", text, err)
	}
	return nil
}

// expandPlaceholders replaces the {name} placeholders in a shell command. A value with special characters is passed in
// an environment variable, quoted to suit its position, so the shell never interprets it as code.
func expandPlaceholders(command string, values map[string]string) (text string, env []string) {
	var out strings.Builder
	quote := byte(0)
	for i := 0; i < len(command); i++ {
		c := command[i]
		if c == '{' {
			name, _, _ := strings.Cut(command[i+1:], "}")
			if value, known := values[name]; known {
				i += len(name) + 1
				variable := "REDOUBT_NODE_" + strings.ToUpper(name)
				env = append(env, variable+"="+value)
				switch {
				case terminal.ShellQuote(value) == value:
					out.WriteString(value)
				case quote == '"':
					out.WriteString("${" + variable + "}")
				case quote == '\'':
					out.WriteString(`'"${` + variable + `}"'`)
				default:
					out.WriteString(`"${` + variable + `}"`)
				}
				continue
			}
		}
		switch {
		case c == '\\' && quote != '\'' && i+1 < len(command):
			out.WriteByte(c)
			i++
		case c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		}
		out.WriteByte(command[i])
	}
	return out.String(), env
}
