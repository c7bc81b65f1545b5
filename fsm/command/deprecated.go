package command

// This file keeps the names of release 0.1.0 for the programs that use them.

// Deprecated: Use [ErrTransferInProgress].
var ErrHandingOver = ErrTransferInProgress

// Deprecated: Use [ErrDiskFull].
var ErrNoRoom = ErrDiskFull

// ErrInvalidDB is an error reply for a bad database index.
//
// Deprecated: No command uses this constant.
const ErrInvalidDB = "ERR invalid DB index"

// Deprecated: Use [ScriptPaused].
const ScriptHeld = ScriptPaused

// Deprecated: Use [ScriptNeedsLog].
const ScriptLogs = ScriptNeedsLog

// Deprecated: Use [UnblockReason].
type Unblocking = UnblockReason

// Deprecated: Use the field Name.
func (s *Spec) DisplayName() string { return s.Name }
