package clusterclient

import (
	"errors"
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
)

func TestConflictTravelsInAReply(t *testing.T) {
	sent := &agreement.Conflict{Survivor: `n "1"`}
	got, ok := errors.AsType[*agreement.Conflict](fmt.Errorf("node: %w", &Refusal{Text: "ERR " + sent.Reply().Error()}))
	if !ok || *got != *sent {
		t.Errorf("%+v", got)
	}
	if errors.As(&Refusal{Text: "ERR no"}, new(*agreement.Conflict)) {
		t.Error("any refusal counts as a conflict")
	}
}
