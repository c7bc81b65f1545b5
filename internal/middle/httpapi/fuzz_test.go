package httpapi_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/middle/httpapi"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// oracle translates a pipeline with encoding/json. It leaves out and counts the commands with a value of a wrong type.
func oracle(body []byte) (commands []byte, badCalls int, ok bool) {
	body = bytes.TrimPrefix(body, []byte("\ufeff"))
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	var calls [][]any
	if !json.Valid(body) || d.Decode(&calls) != nil {
		return nil, 0, false
	}
	for _, call := range calls {
		var args []string
		for _, arg := range call {
			switch arg.(type) {
			case string, json.Number, bool:
				args = append(args, fmt.Sprint(arg))
			}
		}
		switch {
		case len(call) == 0:
			return nil, 0, false
		case len(args) < len(call):
			badCalls++
		default:
			commands = respclient.AppendCommand(commands, args...)
		}
	}
	return commands, badCalls, len(calls) > 0
}

// A body means what encoding/json takes it to mean, except where that would change a string.
func FuzzBody(f *testing.F) {
	for _, seed := range []string{
		`[["SET","a",1],["GET","a"]]`, "\ufeff [ [ \"a\" ,\ttrue , false ]\r\n] ", `[["x",-0,1.50,1E+400,2e-1]]`,
		`[["x",01]]`, `[["x",1.]]`, `[["x",-]]`, `[["x",1e]]`, `[["x",+1]]`, `[["x",null]]`, `[["x",{}]]`, `[["x",[1]]]`,
		`[["\"\\\/\b\f\n\r\t\u0000\u00e9é\ud83d\ude00\ufffd"]]`, `[["\ud83d"]]`, `[["\ude00\ud83d"]]`, `[["\u12"]]`,
		`[["\u+123"]]`, `[["\x"]]`, `[["\`, "[[\"\xff\"]]", "[[\"\n\"]]", `[[]]`, `[]`, `[["a"],]`, `[["a"]]]`, ``,
		"[[\"a\"]]\x00", `[["select",1],["blpop","k",0],["post"]]`, strings.Repeat("[", 20000),
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		want, badCalls, valid := oracle(body)
		got, refusedCalls, reason := httpapi.Translate(resptest.Table(), &url.URL{Path: "/pipeline"}, bytes.Clone(body))
		switch {
		case reason == "" && !valid:
			t.Fatalf("accepted as %q", got)
		case valid && reason == "" && refusedCalls < badCalls:
			t.Fatalf("a bad command is among %q", got)
		case reason == "" && refusedCalls == badCalls && !bytes.Equal(got, want):
			t.Fatalf("got %q, want %q", got, want)
		case reason != "" && valid:
			t.Fatalf("refused: %s", reason)
		}
	})
}

// Any bytes arrive unchanged through the path, the body and the query, and no path upsets the parser.
func FuzzPath(f *testing.F) {
	for _, seed := range []string{
		"", "a", "a/b", "..", ".", "%2F", "%zz", "\xff\x00\r\n", "+ &=?#", "subscribe/a?b", "psubscribe/%0A", "pipeline/",
		"multi-exec?x", "get/a?_token=x", "set/a?%", "/", "blpop/k/0", "xread/block",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if target, err := url.ParseRequestURI("/" + text); err == nil {
			httpapi.Translate(resptest.Table(), target, []byte(text))
		}
		target, err := url.ParseRequestURI("/set/" + url.PathEscape(text) + "/|?k=" + url.QueryEscape(text))
		if err != nil {
			t.Fatal(err)
		}
		got, _, reason := httpapi.Translate(resptest.Table(), target, []byte("."+text))
		if want := respclient.AppendCommand(nil, "set", text, "|", "."+text, "k", text); !bytes.Equal(got, want) {
			t.Fatalf("got %q (%s), want %q", got, reason, want)
		}
	})
}
