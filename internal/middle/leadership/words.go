package leadership

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// An error reply to a client is only text. So the reply to a transfer ends with a code, as in "no such node: n9
// [transfer:never]". The code cannot come first, because the tools of 1.2.0 match the words from their start.
var codes = map[Answer]string{
	Sent: " [transfer:unknown]", Later: " [transfer:later]", Unready: " [transfer:unready]", Never: " [transfer:never]",
}

// WithCode appends its code to an error of Ask.
func WithCode(err error) error {
	answer := AnswerOf(err)
	if answer == Lost || answer == Sent && !errors.Is(err, ErrUnknown) {
		answer = Unready // Ask has promised that any other error is a refusal.
	}
	return fmt.Errorf("%w%s", err, codes[answer])
}

// FromReply gives the error reply to a transfer the meaning of its code, and leaves the code out of the text.
func FromReply(reply error) error {
	for answer, code := range codes {
		if before, after, found := strings.Cut(reply.Error(), code); found {
			return Failure{Answer: answer, Unknown: answer == Sent}.Mark(rewordedError{reply, before + after})
		}
	}
	return fromWords(reply)
}

type rewordedError struct {
	error
	text string
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.error }

// Nodes of 1.2.0 send no code, and its tools look for these words in the errors of later nodes. So the words and these
// patterns must stay for as long as 1.2.0 is a peer.
var (
	laterText = regexp.MustCompile(fmt.Sprintf("^(%s|%s|%s|%s|another membership operation)",
		command.ErrNotLeader, command.ErrTransferInProgress, command.ErrLeaderUnknown, command.ErrNotConfirmed))
	unknownText = regexp.MustCompile("may still succeed|leadership has moved|leads again")
	neverText   = regexp.MustCompile(`^(no such node|refused: node .* (is a witness|is drained|is a non-voter))`)
)

// fromWords gives an error that has arrived as mere text the meaning that its words have.
func fromWords(err error) error {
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
