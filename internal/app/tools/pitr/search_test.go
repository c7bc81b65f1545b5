package pitr

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func searched(t *testing.T, s *Source, q Query) (lines []string) {
	t.Helper()
	found, err := s.Search(t.Context(), q)
	testenv.Must(t, err)
	for _, m := range found.Matches {
		line := fmt.Sprint(m.Position, " ", m.User, m.Cause, m.Command, m.Keys)
		if len(m.Script) > 0 {
			line += " by " + m.Script[0].String()
		}
		lines = append(lines, strings.Join(strings.Fields(strings.NewReplacer("[", " ", "]", " /").Replace(line)), " "))
	}
	return lines
}

func TestSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(firstID)
		calls := func(units []byte) { n.Append(fsm.EntryCalls, units) }
		n.Do("SET a 1 PX 5", "SET b x", "INCR b", "DEL nothing")                             // entry 3
		n.Do("EVAL redis.call('get','b');redis.call('del','b') 0", "BLPOP q 0", "RPUSH q x") // 4
		calls(command.AppendTxn(nil, nil, []command.Call{{Args: words("GET a")}, {}, {DB: 1, Args: words("SET b 2")}}))
		middle := pass(time.Second)
		n.Append(fsm.EntryExpire, []byte{9, 0, 0, 0}) // 6
		calls(command.AppendCall(nil, 0, acl.SetCall("bob", acl.Defaults{}, []string{"on", ">secret", "~*", "+@all"})))
		calls(command.AppendCall(nil, 1, acl.As("bob", words("FLUSHDB")))) // 8
		large := string(command.AppendCall(nil, 0, words("SET large 1")))
		calls(command.AppendCall(nil, 0, append(words(fmt.Sprint("stage w ", len(large), " 0")), []byte(large))))
		n.Do("staged w") // 10
		all := []string{
			"3.1 SET a 1 PX 5 / a /", "3.2 SET b x / b /", "4.1 del b / b / by EVAL", "4.3 RPUSH q x / q /",
			"4.3 taken by a blocked client / q /", "5.1 SET b 2 / b /", "6 expired / a /",
			"7.1 ACL SETUSER bob (redacted) / /", "8.1 bob FLUSHDB / /", "10.1 SET large 1 / large /",
		}
		pick := func(numbers ...int) (lines []string) {
			for _, i := range numbers {
				lines = append(lines, all[i])
			}
			return lines
		}
		for _, tc := range []struct {
			Query
			want []string
		}{
			{Query{}, all},
			{Query{Limit: 2}, all[8:]},
			{Query{Until: middle.Time}, all[:6]},
			{Query{Since: "now"}, all[6:]},
			{Query{Keys: []string{"b"}}, pick(1, 2, 5, 8)},
			{Query{Keys: []string{"b"}, Databases: []int{0}}, pick(1, 2)},
			{Query{Keys: []string{"[ab]"}, Commands: []string{"eval", "flushall"}}, pick(2)},
			{Query{Commands: []string{"Del"}}, []string{"3.4 DEL nothing / /", all[2]}},
			{Query{Commands: []string{"acl|setuser", "incr"}}, pick(7)},
		} {
			if got := searched(t, archived(t, n), tc.Query); !slices.Equal(got, tc.want) {
				t.Errorf("%+v:\n%s", tc.Query, strings.Join(got, "\n"))
			}
		}
		if _, err := archived(t, n).Search(t.Context(), Query{Commands: []string{"flushal"}}); err == nil {
			t.Error("a misspelt command finds nothing, without a word")
		}
	})
}

func TestWordsStayText(t *testing.T) {
	for word, want := range map[string][2]string{
		"größe":       {`größe`, `"größe"`},
		"a b":         {`"a b"`, `"a b"`},
		"\x1b[2J\n\t": {`"\x1b[2J\n\t"`, `"\u001b[2J\n\t"`},
		"\xff":        {`"\xff"`, `"\"\\xff\""`},
		"x" + strings.Repeat("ü", 600): {
			"x" + strings.Repeat("ü", 29) + "...(1201 bytes)", `"x` + strings.Repeat("ü", 511) + `...(1201 bytes)"`,
		},
	} {
		encoded, err := json.Marshal(newWord(word))
		if got := [2]string{newWord(word).String(), string(encoded)}; err != nil || got != want {
			t.Errorf("%q: %s, %v", word, got, err)
		}
	}
}

func TestOnlyPlainCallsOfOtherCommandsGoUntraced(t *testing.T) {
	x, n := &search{Query: Query{Commands: []string{"del", "function flush"}}}, newNode(firstID)
	for line, untraced := range map[string]bool{
		"HSET h f v": true, "dEl a": false, "FUNCTION FLUSH": false, "EVAL return 1 a": false, "FCALL f 1 a": false,
		"staged w": false,
	} {
		e, err := n.Entry(n.Do("SET a 1", line))
		testenv.Must(t, err)
		if h, _, _ := e.Header(); x.lacksCommands(e, h) != untraced {
			t.Errorf("%s: untraced is not %v", line, untraced)
		}
	}
}
