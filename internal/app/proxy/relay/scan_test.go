package relay

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// A node refuses these headers at once, so the client would wait forever if the proxy waited for the rest.
func TestOversizedCommandsAreLeftToTheNode(t *testing.T) {
	for input, want := range map[string]error{
		"*1100001\r\n":          respscan.ErrIncomplete,
		"*2147483648\r\n":       respscan.ErrMalformed,
		"*3000000000\r\n":       respscan.ErrMalformed,
		"*1\r\n$2000000000\r\n": respscan.ErrMalformed,
	} {
		if _, err := new(commandScanner).scan([]byte(input)); err != want {
			t.Errorf("%q: %v, want %v", input, err, want)
		}
	}
}
