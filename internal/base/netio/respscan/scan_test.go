package respscan

import (
	"errors"
	"testing"
)

func TestReleasedReplyEndsAtItsEnd(t *testing.T) {
	for _, reply := range []string{
		"$12\r\n*1\r\n$2\r\n\r\n\r\n\r\n", "*3\r\n$3\r\nabc\r\n$-1\r\n$0\r\n\r\n", "*2\r\n*2\r\n:1\r\n+OK\r\n=8\r\ntxt:abcd\r\n",
		"%1\r\n$1\r\nk\r\n~2\r\n,1.5\r\n_\r\n",
	} {
		stream := reply + "+next reply\r\n"
		for step := 1; step <= len(reply); step++ {
			var s Scanner
			released := 0
			for arrived := step; ; arrived = min(arrived+step, len(stream)) {
				b := []byte(stream[released:arrived])
				size, err := s.Scan(b)
				if errors.Is(err, ErrIncomplete) && arrived < len(reply) {
					released += s.Release(b)
					continue
				}
				if err != nil || released+size != len(reply) {
					t.Errorf("%q in steps of %d ends after %d bytes, %v", reply, step, released+size, err)
				}
				break
			}
		}
	}
}
