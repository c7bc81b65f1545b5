package httpapi_test

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/middle/httpapi"
	"github.com/redoubtdb/redoubt/internal/testkit/pinned"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

//test:pin
func TestTreatmentsArePinned(t *testing.T) {
	pinned.Commands(t, "testdata/treatments.txt", resptest.Table(), httpapi.TreatmentOf)
}

func TestWhatNobodyHasClassifiedIsRefused(t *testing.T) {
	if got := httpapi.TreatmentOf(&command.Spec{Name: "novel"}); got != "refused" {
		t.Error(got)
	}
}
