package feedtail

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/tools/feedtail/follow"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestLines(t *testing.T) {
	for want, r := range map[string]follow.Record{
		`"key":"k","type":"string","value":"[1]<\n"`:                {Op: "put", Key: "k", Type: "string", Value: "[1]<\n"},
		`"key":"","type":"string","value":""`:                       {Op: "put", Type: "string"},
		`"key":"k","type":"hash"`:                                   {Op: "put", Key: "k", Type: "hash", NoValues: true},
		`"key_base64":"/w==","type":"string","value_base64":"/g=="`: {Op: "put", Key: "\xff", Type: "string", Value: "\xfe"},
		`"key":"k","type":"zset","value":{"m":1e+21}`:               {Op: "put", Key: "k", Type: "zset", Value: `{"m":1e+21}`},
		`"key":"k","type":"ReJSON-RL","value":null`:                 {Op: "put", Key: "k", Type: typeJSON, Value: "null"},
		`"key":"k","type":"CMSk-TYPE","value_base64":"YQ=="`:        {Op: "put", Key: "k", Type: "CMSk-TYPE", Value: "a"},
		`"key":"k","type":"string","value":{"length":1}`:            {Op: "patch", Key: "k", Type: "string", Value: `{"length":1}`},
		`"key":"k","type":"list","old":["a"]`:                       {Op: "del", Key: "k", Type: "list", Old: `["a"]`},
		`"value":{"slots":"1"}`:                                     {Op: "flush", Value: `{"slots":"1"}`},
		`"key":"k","type":"string","value":"v","old":["a"]`: {
			Op: "put", Key: "k", Type: "string", Value: "v", Old: `["a"]`, Extra: `{"old_type":"list"}`,
		},
	} {
		var out strings.Builder
		testenv.Must(t, printLines(&out, []follow.Record{r}))
		if got := out.String(); !strings.Contains(got, `"db":0,`+want+`,"expires":0`) || strings.Count(got, "\n") != 1 {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTornLineIsEnded(t *testing.T) {
	const whole = `{"id":"1-0"}` + "\n"
	for was, want := range map[string]string{
		"":                     "",
		whole:                  whole,
		`{"i`:                  "",
		whole + `{"id":"2-0`:   whole,
		whole + "\x00\x00\x00": whole,
		whole + lineStart + strings.Repeat("x", 200_000): whole,
		whole + "a note": whole + "a note\n",
	} {
		path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "out"), was)
		out, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
		testenv.Must(t, err)
		testenv.Must(t, endTornLine(out))
		testenv.Must(t, out.Close())
		if got := string(testenv.ReadFile(t, path)); got != want {
			t.Errorf("%.40q has become %.40q, want %q", was, got, want)
		}
	}
}

func TestResumeFile(t *testing.T) {
	want := follow.Position{After: map[string]follow.ID{"a": {Millis: 5, Sequence: 1}}, Began: follow.ID{Millis: 2}}
	path := filepath.Join(t.TempDir(), "position")
	load := func(text, feed string) (follow.Position, error) { return load(testenv.WriteFile(t, path, text), feed) }
	testenv.Must(t, save(path, saved{"orders", want}))
	clean := string(testenv.ReadFile(t, path))
	for _, text := range []string{clean, "\ufeff" + strings.ReplaceAll(clean, ",", ",\r\n") + "\r\n"} {
		if got, err := load(text, "orders"); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q gives %v, %v", text, got, err)
		}
	}
	if got, err := load("\r\n", "orders"); err != nil || got.After != nil {
		t.Errorf("an empty file gives %v, %v", got, err)
	}
	for _, text := range []string{
		"5-1", "{}", clean[:len(clean)/2], strings.Replace(clean, "5-1", "5", 1), strings.Replace(clean, "orders", "users", 1),
	} {
		if _, err := load(text, "orders"); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%q gives %v", text, err)
		}
	}
}
