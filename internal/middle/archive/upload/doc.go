// Package upload copies a leader's log to the archive, and keeps the archive in order (docs/adr/0052).
//
// Every node has an Uploader, on which it calls Follow once, and Lead for each term in which it leads. The others are
// told the leader's Status, so that they keep the entries that the archive still lacks. All methods are safe for
// concurrent use. The package only reads what the node has applied, so no write ever waits for it.
//
// # States
//
// A leader begins by listing the archive and comparing it with its log. It then uploads into a folder of its own, a
// run, and reports one of three states:
//
//   - Starting: the newest entries cannot be restored yet, because no base that counts leads up to them. Segments are
//     uploaded all the same, and a base is on its way.
//   - OK: they can, except for the writes of the last interval.
//   - Failing: the store refuses what is needed to get there. The request is repeated.
//
// One goroutine reads the log and uploads segments. Three jobs run beside it, and hand their results to it:
//
//   - A base is uploaded and then read back (base.go).
//   - A sign of life is left once a period, which is five minutes, or less with a short retention (sign.go).
//   - A round of upkeep lists the archive once a period, checks some objects again, and tidies (round.go).
//     Between two rounds, the archive is listed on request, or if a spot check finds a folder emptied (listing.go).
//
// # Invariants
//
//  1. The status claims a moment only if the last listing had all objects that it needs, or this run has stored them
//     since, and none of them is known to be damaged. Its base must count: some leader has read it back whole.
//  2. A run has only entries up to its leader's term, and no object takes the name of one that has counted. A new run
//     begins wherever that would be needed.
//  3. A sign of life says that nothing was written up to a time only if a majority confirmed the leader at that time.
//  4. An object goes only when this leader has just read what stands in for it: the base from which the oldest kept
//     moment is replayed, or the merged segment.
//  5. Nothing is tidied while another run of this cluster's id may be alive (watch.go). That would be a copy of the
//     cluster, which has a history and a retention of its own.
//  6. Where the members' settings differ, the safe one holds: the longest retention, and encryption (settings.go).
//
// # Example
//
// An archive has a base at entry 100 and segments up to 250, and nothing has been written for a day. A disk in the
// store flips a bit of the base. The next round reads that object and finds a wrong checksum. It leaves a note, so that
// later leaders know too. No moment can be restored now, so the state becomes Starting and the status warns. The leader
// uploads the ticks up to entry 260, then a base at 260, reads that back and leaves a receipt. The state is OK again,
// from entry 260 on. The warning lasts until the damaged object has expired, or somebody has deleted or mended it.
package upload
