package admincmd

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/text/userdata"
)

// A user who may only watch the cluster gets a status without data. It is edited as plain JSON, which keeps the fields
// that only a newer member knows.

type object = map[string]any

var slowlogCall = [][]byte{[]byte("slowlog"), []byte("get")}

// visibleStatus returns a status without what the client's user could not read with another command.
func (e Env) visibleStatus(text []byte) ([]byte, error) {
	seesSlowLog, seesKeys := e.maySeeSlowLog(), e.Session.SeesAllKeys()
	if seesSlowLog && seesKeys {
		return text, nil
	}
	var status any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&status); err != nil {
		return nil, err
	}
	if !seesSlowLog {
		dropSlowArguments(status)
	}
	if !seesKeys {
		hideKeys(status)
	}
	return json.Marshal(status)
}

func (e Env) maySeeSlowLog() bool {
	if e.Session.Rights == nil {
		return true
	}
	spec := e.Table.Lookup(slowlogCall)
	return spec != nil && e.Session.Rights.Check(spec, slowlogCall).Reason == acl.Allowed
}

func field(parent any, name string) any {
	fields, _ := parent.(object)
	return fields[name]
}

func list(parent any, name string) []any {
	elements, _ := field(parent, name).([]any)
	return elements
}

// dropSlowArguments leaves only the names of the slow commands.
func dropSlowArguments(status any) {
	for _, member := range list(status, "members") {
		for _, call := range list(field(member, "picture"), "slow") {
			if args := list(call, "args"); len(args) > 1 {
				call.(object)["args"], call.(object)["more_args"] = args[:1], true
			}
		}
	}
}

// hideKeys takes the keys out of the texts that name some: the losses of an import, and the commands of a parked entry.
// The problems and findings repeat those texts.
func hideKeys(status any) {
	texts := []any{field(status, "write_refusal")}
	for _, member := range list(status, "members") {
		texts = append(texts, field(field(member, "parked"), "what"))
		for _, f := range list(member, "findings") {
			if field(f, "topic") == finding.Health {
				texts = append(texts, field(f, "text"))
			}
		}
	}
	var pairs []string
	for _, text := range texts {
		if text, _ := text.(string); text != "" {
			pairs = append(pairs, text, userdata.Hide(text))
		}
	}
	replaceAll(status, strings.NewReplacer(pairs...))
}

// replaceAll edits every string in a JSON value, in place if it can.
func replaceAll(value any, r *strings.Replacer) any {
	switch v := value.(type) {
	case string:
		return r.Replace(v)
	case []any:
		for i := range v {
			v[i] = replaceAll(v[i], r)
		}
	case object:
		for name := range v {
			v[name] = replaceAll(v[name], r)
		}
	}
	return value
}
