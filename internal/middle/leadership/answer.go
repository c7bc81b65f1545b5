package leadership

import (
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Answer is what has come of one request to a leader.
type Answer uint8

// After the first two answers, leadership may move. The others are refusals. Nodes send each other these numbers.
const (
	Sent    Answer = iota // The leader has stepped down, or may have sent a TimeoutNow.
	Lost                  // It has not answered.
	Later                 // It was not reached, does not serve, or is busy with another transfer.
	Unready               // The target cannot lead at the moment.
	Never                 // Only an operator can change that.
)

// ErrUnknown matches the errors of transfers that may have had an effect.
var ErrUnknown = errors.New("the transfer may still succeed")

var errNoElection = errors.New("the target does not lead yet")

type unknownError struct{ error }

func (e unknownError) Unwrap() []error { return []error{ErrUnknown, e.error} }

// Unknown marks an error as ErrUnknown. Its text says so too, because that is all that reaches a client.
func Unknown(cause error) error {
	if errors.Is(cause, ErrUnknown) {
		return cause
	}
	return fmt.Errorf("%w: %w", ErrUnknown, cause)
}

// UnknownAsWorded is Unknown for an error whose text already says that leadership has moved or may move.
func UnknownAsWorded(err error) error { return unknownError{err} }

type answerError struct {
	error
	answer Answer
}

func (e answerError) Unwrap() error { return e.error }

// Mark returns an error with the same text, for which AnswerOf returns this answer.
func (a Answer) Mark(err error) error { return answerError{err, a} }

// AnswerOf tells what the error of a transfer means. An error that it does not know is no refusal.
func AnswerOf(err error) Answer {
	if errors.Is(err, ErrUnknown) {
		return Sent
	}
	if marked, ok := errors.AsType[answerError](err); ok {
		return marked.answer
	}
	for _, passing := range passingErrors {
		if errors.Is(err, passing) {
			return Later
		}
	}
	return Sent
}

// passingErrors are the refusals that transfers share with writes and reads.
var passingErrors = []error{
	command.ErrNotLeader, command.ErrTransferInProgress, command.ErrLeaderUnknown, command.ErrNotConfirmed,
}

// Failure is the error of a transfer on its way from the leader to the node that has asked.
type Failure struct {
	Text    string `json:"text"`
	Answer  Answer `json:"answer"`
	Unknown bool   `json:"unknown"`
}

// FailureOf describes an error, which must not be nil.
func FailureOf(err error) Failure {
	return Failure{Text: err.Error(), Answer: AnswerOf(err), Unknown: errors.Is(err, ErrUnknown)}
}

// Mark gives an error, which the caller has made of the text, the meaning that the leader's error had.
func (f Failure) Mark(err error) error {
	switch {
	case f.Unknown:
		return unknownError{err}
	case f.Answer == Later, f.Answer == Unready, f.Answer == Never:
		return f.Answer.Mark(err)
	}
	return err // This includes the answers of later releases.
}
