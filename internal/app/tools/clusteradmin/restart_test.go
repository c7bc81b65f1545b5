package clusteradmin

import (
	"os"
	"os/exec"
	"testing"
)

// A node id must reach the restart command as one literal word, however the placeholder is quoted.
func TestRestartCommand(t *testing.T) {
	for _, id := range []string{"n1", "a b", "n1;echo x", "$(echo x)", "`echo x`", "it's", `"; echo x; "`, `\`, "*", "-n\nx", "${HOME}", ""} {
		for _, command := range []string{
			`printf %s {id}`, `printf %s "{id}"`, `printf %s '{id}'`, `printf "%s" "it's" >/dev/null; printf %s {id}`,
			`x='"'; printf %s "{id}"`, `x=\"; printf %s {id}`,
		} {
			text, env := expandPlaceholders(command, map[string]string{"id": id})
			cmd := exec.Command("sh", "-c", text)
			cmd.Env = append(os.Environ(), env...)
			if out, err := cmd.CombinedOutput(); err != nil || string(out) != id {
				t.Errorf("%s with id %q: %q, %v", command, id, out, err)
			}
		}
	}
	if text, _ := expandPlaceholders("ssh {host} restart --{id} {other} ${HOME}", map[string]string{"host": "h1", "id": "n1"}); text != "ssh h1 restart --n1 {other} ${HOME}" {
		t.Error(text)
	}
}
