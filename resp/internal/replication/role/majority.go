package role

import (
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/resp/wire"
)

// Client libraries recognize an error by its code or by the beginning of its text, so its cause comes last.

// WithCause adds to the text of a refusal that this node serves no data or reaches no majority, if it knows that.
func (v *View) WithCause(text string) string {
	cause, outside := v.backend.MissingMajority(), v.backend.JoinFailure()
	switch {
	case outside != "" && strings.Contains(text, outside):
		return text
	case outside != "":
		return strings.TrimSuffix(text, ".") + ". This node serves no data: " + outside
	case cause == "", strings.HasSuffix(text, cause): // The error of a read has it from WrapCause.
		return text
	case strings.HasSuffix(text, "."):
		return text + " There is " + cause + "."
	}
	return text + "; " + cause
}

// ExplainRefusal is WithCause for any result of a write. It leaves those alone that the want of a leader cannot cause.
func (v *View) ExplainRefusal(text string) string {
	switch wire.ErrorCode(text) {
	case "READONLY", "CLUSTERDOWN", "TRYAGAIN":
		return v.WithCause(text)
	}
	return text
}

// WrapCause is WithCause for an error. It returns nil for nil.
func (v *View) WrapCause(err error) error {
	if err == nil {
		return nil
	}
	if cause := v.backend.MissingMajority(); cause != "" {
		return fmt.Errorf("%w; %s", err, cause)
	}
	return err
}
