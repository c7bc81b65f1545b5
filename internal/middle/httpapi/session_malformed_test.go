package httpapi

import (
	"bufio"
	"errors"
	"strings"
	"testing"
)

func TestMalformedReplyEndsTheSession(t *testing.T) {
	for _, reply := range []string{"$x\r\n\r\n", "$+1\r\na\r\n", "*x\r\n", "*1\r\n$-2\r\n", "\n", "+\n", "_\r\n"} {
		s := &session{in: bufio.NewReader(strings.NewReader(reply))}
		if _, err := s.read(nil, func(int) bool { return true }); !errors.Is(err, errMalformed) || !s.spent {
			t.Errorf("%q gives the error %v, and the session is spent: %t", reply, err, s.spent)
		}
	}
}
