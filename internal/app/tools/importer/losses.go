package importer

import (
	"fmt"
	"slices"
	"strings"
)

// noteLoss warns of a loss, which is something that the source has and the cluster will lack, such as a search index.
// The import goes on, since the rest of the data is still of use. But the loss is remembered, and makes the import end
// with an error unless --skip-unsupported was given.
func (im *importer) noteLoss(format string, a ...any) {
	if text := fmt.Sprintf(format, a...); im.recordLoss(text) {
		im.ui.Warnf("%s", text)
	}
}

func (im *importer) recordLoss(text string) (isNew bool) {
	im.lossesMu.Lock()
	defer im.lossesMu.Unlock()
	if isNew = !slices.Contains(im.losses, text); isNew && len(im.losses) < unsupportedShownMax {
		im.losses = append(im.losses, text)
	}
	return isNew
}

// checkComplete returns an error if a loss was recorded, unless --skip-unsupported accepts losses.
func (im *importer) checkComplete() error {
	if im.opts.DryRun {
		return im.refuseLosses()
	}
	return im.lossError("has run to its end, but is")
}

func (im *importer) lossError(state string) error {
	im.lossesMu.Lock()
	defer im.lossesMu.Unlock()
	if len(im.losses) == 0 || im.opts.SkipUnsupported {
		return nil
	}
	return fmt.Errorf("the import %s incomplete (--skip-unsupported accepts that): %s", state, strings.Join(im.losses, "; "))
}

// describeFailures describes the source's writes that failed when the cluster applied them, or returns "" if none did.
// info is the leader's INFO replication.
func describeFailures(info map[string]string) string {
	n := info["import_failed_commands"]
	if n == "" || n == "0" {
		return ""
	}
	text := fmt.Sprintf("%s writes of the source failed on the cluster, the first with: %s", n, info["import_first_failure"])
	if keys := info["import_failed_keys"]; keys != "" {
		text += "; the keys are " + keys
	}
	return text
}

// checkFailures returns an error if any of the source's writes has failed in the cluster, since the two sides then have
// different data. With --lose-failed-writes it returns nil, and keeps the description for a warning at the end.
func (im *importer) checkFailures(info map[string]string) error {
	text := describeFailures(info)
	if text == "" || im.opts.LoseFailedWrites {
		im.givenUp = text
		return nil
	}
	return fmt.Errorf("%s. The cluster's data differ from the source's, and it has not taken over. "+
		"Remove the cause, abort this import (redoubt import --stop) and start it again, "+
		"or discard these writes with --lose-failed-writes", text)
}

// loseLatest fails with the text, which says why the cluster would lack the source's latest writes, and with a cure.
// With --lose-recent-writes it only warns.
func (im *importer) loseLatest(text, cure string) error {
	if im.opts.LoseRecentWrites {
		im.ui.Warnf("%s", text)
		return nil
	}
	return fmt.Errorf("%s; %s, or accept that with --lose-recent-writes", text, cure)
}

// refuseLosses is checkComplete for the time before the cluster is changed, or takes over.
func (im *importer) refuseLosses() error { return im.lossError("would be") }
