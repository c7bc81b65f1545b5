package syntax

import (
	"fmt"
	"strings"
	"testing"
)

// describe renders every attribute of an argument tree.
func describe(args []Argument) string {
	words := make([]string, len(args))
	for i, a := range args {
		words[i] = a.Name + ":" + string(a.Type)
		if n, ok := a.KeySpec(); ok {
			words[i] += fmt.Sprint("#", n)
		}
		if a.Token != "" {
			words[i] += " " + a.Token
		}
		if a.Since != "" {
			words[i] += " since " + a.Since
		}
		if a.Deprecated != "" {
			words[i] += " deprecated " + a.Deprecated
		}
		if flags := a.Flags(); flags != nil {
			words[i] += fmt.Sprint(flags)
		}
		if a.Arguments != nil {
			words[i] += "{" + describe(a.Arguments) + "}"
		}
	}
	return strings.Join(words, ", ")
}

func TestNotation(t *testing.T) {
	for _, tc := range []struct{ line, tree, usage string }{
		{"", "", ""},
		{"key value [count]", "key:key#0, value:string, count:integer[optional]", "key value [count]"},
		{"key:string start:double", "key:string, start:double", "key start"},
		{"key dst pair#0", "key:key#0, dst:key#1, pair:string#0", "key dst pair"},
		{"[NX | XX]", "nx_xx:oneof[optional]{nx:pure-token NX, xx:pure-token XX}", "[NX | XX]"},
		{"how(UP | DOWN)", "how:oneof{up:pure-token UP, down:pure-token DOWN}", "(UP | DOWN)"},
		{"[COUNT count] [LIMIT from count]@7.2.0",
			"count:integer COUNT[optional], from_count:block LIMIT since 7.2.0[optional]{from:string, count:integer}", "[COUNT count] [LIMIT from count]"},
		{"EX seconds@6.2.0 old@-2.8.0", "seconds:integer EX since 6.2.0, old:string deprecated 2.8.0", "EX seconds old"},
		{"NO ONE", "no:pure-token NO, one:pure-token ONE", "NO ONE"},
		{`change[CH] empty("") id(*)`, "change:pure-token CH[optional], empty:pure-token, id:pure-token *", `[CH] "" *`},
		{"(field value)... member...", "field_value:block[multiple]{field:string, value:string}, member:string[multiple]", "(field value)... member..."},
		{"[GET p]... [WEIGHTS w...] [key...]",
			"p:string GET[optional multiple multiple_token], w:string WEIGHTS[optional multiple], key:key#0[optional multiple]", "[GET p]... [WEIGHTS w...] [key...]"},
		{"[A | B x]...", "a_x:oneof[optional multiple]{a:pure-token A, x:string B}", "[A | B x]..."},
		{"STREAMS streams(key... id...) BY how(UP | DOWN)",
			"streams:block STREAMS{key:key#0[multiple], id:string[multiple]}, how:oneof BY{up:pure-token UP, down:pure-token DOWN}",
			"STREAMS key... id... BY (UP | DOWN)"},
		{"SIZE width unit(M | KM) (SIZE width) height",
			"width:double SIZE, unit:oneof{m:pure-token M, km:pure-token KM}, width:double SIZE, height:double", "SIZE width (M | KM) SIZE width height"},
		{"all(one) rest[one [two]]", "all:block{one:string}, rest:block[optional]{one:string, two:string[optional]}", "one [one [two]]"},
	} {
		args := Arguments("cmd " + tc.line)
		if got := describe(args); got != tc.tree {
			t.Errorf("%s\n is %s\nnot %s", tc.line, got, tc.tree)
		}
		if got := Usage(args); got != tc.usage {
			t.Errorf("%s is shown as %s, not %s", tc.line, got, tc.usage)
		}
	}
}

func TestMistakes(t *testing.T) {
	for _, line := range []string{"a [b", "a b)", "a [b)", "a ()", "a (b | )", "a b:text", "a b#x", "a @6.2.0"} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%q is taken", line)
				}
			}()
			Arguments(line)
		}()
	}
}
