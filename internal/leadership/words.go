package leadership

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Nodes up to release 1.1.0 send only the text of an error, and an error reply to a client is no more than that. The
// nodes and tools of those releases also look for these words in the errors of later nodes, so the words must stay.
var (
	laterText = regexp.MustCompile(fmt.Sprintf("^(%s|%s|%s|%s|another membership operation)",
		command.ErrNotLeader, command.ErrTransferInProgress, command.ErrLeaderUnknown, command.ErrNotConfirmed))
	unknownText = regexp.MustCompile("may still succeed|leadership has moved|leads again")
	neverText   = regexp.MustCompile(`^(no such node|refused: node .* (is a witness|is drained|is a non-voter))`)
)

// FromWords gives an error that has arrived as mere text the meaning that its words have.
func FromWords(err error) error {
	switch text := strings.TrimPrefix(err.Error(), "remote: "); {
	case laterText.MatchString(text):
		return Later.Mark(err)
	case neverText.MatchString(text):
		return Never.Mark(err)
	case strings.HasPrefix(text, "refused: "):
		return Unready.Mark(err)
	case unknownText.MatchString(text):
		return unknownError{err}
	}
	return err
}
