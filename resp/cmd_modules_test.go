package resp_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestClientsFindModules(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c := s.Dial(t)
		for want, words := range map[string]string{
			"ReJSON": "MODULE LIST", "module:name=ReJSON,ver=80800,": "INFO modules",
			"json.debug|memory": "COMMAND LIST FILTERBY MODULE ReJSON", "@json": "COMMAND INFO json.set",
		} {
			v, err := c.Do(strings.Fields(words)...)
			if err != nil || !mentions(v, want) {
				t.Errorf("%s lacks %s: %v", words, want, err)
			}
		}
	})
}

func mentions(v respclient.Value, want string) bool {
	within := func(e respclient.Value) bool { return mentions(e, want) }
	return strings.Contains(v.Text(), want) || slices.ContainsFunc(v.Elems, within)
}
