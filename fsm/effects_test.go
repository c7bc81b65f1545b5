package fsm

import (
	"bytes"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
)

func TestEffects(t *testing.T) {
	words := func(line string) [][]byte { return bytes.Fields([]byte(line)) }
	call := func(args [][]byte) []byte { return command.AppendCall(nil, 0, args) }
	script := command.WithAnswers([]byte{0}, acl.As("app", words("EVALSHA sha 0")))
	for name, c := range map[string]struct {
		body              []byte
		writes, publishes bool
	}{
		"a write":               {body: call(words("SET k v")), writes: true},
		"a script of a user":    {body: call(script), writes: true},
		"a write in parts":      {body: call(StagedCall("id")), writes: true},
		"a message":             {body: call(words("SPUBLISH c m")), publishes: true},
		"a read":                {body: call(words("EVAL_RO s 0"))},
		"a script that is kept": {body: call(words("SCRIPT LOAD s"))},
		"a change of a user":    {body: call(acl.SetCall("app", acl.Defaults{}, nil))},
		"parts that are freed":  {body: call(UnstageCall("id"))},
		"an empty transaction":  {body: command.AppendTxn(nil, nil, nil)},
		"a transaction": {
			command.AppendTxn(nil, nil, []command.Call{{}, {Args: words("PUBLISH c m")}, {Args: words("DEL k")}}), true, true,
		},
	} {
		if writes, publishes := Effects(c.body); writes != c.writes || publishes != c.publishes {
			t.Errorf("%s: writes is %t, and publishes is %t", name, writes, publishes)
		}
		if got := ChangesAccess(c.body); got != (name == "a change of a user") {
			t.Errorf("%s: ChangesAccess is %t", name, got)
		}
	}
}
