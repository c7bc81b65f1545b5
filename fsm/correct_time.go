package fsm

import (
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/restoreonce"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotmove"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/entry"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/links"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// An operator can set log time, also back (docs/adr/0007). All that is measured in log time moves by the same amount in
// the same entry, so nothing expires by the correction, and nothing that had expired comes back.

// TimeCorrection is the body of an EntryCorrectTime.
type TimeCorrection struct {
	// ToMillis is the new log time, in Unix milliseconds.
	ToMillis int64 `json:"to_ms"`
}

// CorrectionMin is the least error of log time that is worth a correction. A smaller one passes by itself within two
// minutes.
const CorrectionMin = time.Minute

// TimeCorrections returns how often log time has been corrected. It takes no lock.
func (m *machine) TimeCorrections() uint8 { return uint8(m.agreed.corrections.Load()) }

// CheckCorrection returns the reason why an EntryCorrectTime would have no effect now.
func (m *machine) CheckCorrection() error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.correctionObstacle()
}

// correctionObstacle refuses while deadlines are on their way into this state, because those would miss the shift.
func (m *machine) correctionObstacle() error {
	switch {
	case m.cluster.Level < release.LevelTimeCorrection:
		return errors.New("log time can be corrected once the upgrade of all nodes is final")
	case m.core.Corrections == entry.CorrectionsMax:
		return errors.New("log time has been corrected too often; restore a backup into a new cluster")
	case m.cluster.currentImport() != nil:
		return errors.New("an import is running, whose deadlines go by the source's clock; end it first")
	case m.restoring.current != nil:
		return errors.New("a restore is running; wait for it to end")
	}
	return m.CheckRestore()
}

// correctTime applies an EntryCorrectTime. It ignores one that another correction has overtaken.
func (m *machine) correctTime(h EntryHeader, c TimeCorrection) {
	by := c.ToMillis - m.core.Now
	overtaken := h.Corrections != m.core.Corrections || max(by, -by) < CorrectionMin.Milliseconds()/2
	if overtaken || c.ToMillis <= 0 || m.correctionObstacle() != nil {
		return
	}
	m.exports.Fail(slotmove.ErrReplaced) // The target has been sent the former deadlines.
	m.core.Corrections++
	m.core.Now = c.ToMillis
	m.core.ScriptTime = max(m.core.ScriptTime+by*1000, 0)
	links.ShiftTimes(&m.core.Data, by)
	m.core.Pops.ShiftDeadlines(by)
	m.staging.ShiftTimes(by)
	restoreonce.Backdate(&m.core.Data, by, m.core.Now)
	if next := m.cluster.settings.Backdate(by, m.core.Now); next != m.cluster.settings {
		m.cluster.settings = next
		m.notifySettings()
	}
	tx := m.beginTx()
	hasDeadlines := tx.ShiftTimes(by)
	m.feeds().ShiftTimes(tx, by, hasDeadlines)
	m.search.ForgetPast()

	// The positions of subscribers have log times, and caches and Redis replicas have the former deadlines.
	m.core.Events.QueueNotice(command.EventReplaced)
	m.core.Events.QueueFlush(nil)
	m.core.Propagation.Failed = m.core.Propagation.Listen != nil
}
