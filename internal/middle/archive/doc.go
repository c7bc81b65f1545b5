// Package archive is the format of the archive, and what reads and writes it (docs/adr/0052,
// docs/internals/FORMATS.md). It knows no cluster; package upload feeds it from a node's log.
//
// An archive holds bases, which are snapshots, and segments, which are consecutive entries that a node has applied.
// Objects never change, and their names say all that is needed to find a moment. What one node uploads while it leads
// is a Run, in a folder of its own, whose name says which entry of an earlier run it continues from. A Timeline is such
// a chain of runs.
//
//   - Load lists a store and returns the Catalog: clusters, their shards, timelines, and the moments that they reach.
//   - A Reader returns the entries of a timeline, or replays them into a state machine with a Player.
//   - A Writer adds bases and segments to a run.
//   - Reader.Check and CheckBase find damage by checksums, without a private key.
//   - Notes record what was seen: signs of life, bases that were read back, damage and drills.
//   - Tidy merges small segments and removes what is no longer needed.
//
// All times are log time in Unix milliseconds (docs/adr/0007). A correction of log time begins a new timeline.
package archive
