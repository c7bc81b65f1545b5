package commands

import (
	"encoding/json"

	"github.com/redoubtdb/redoubt/resp/wire"
)

// ReplyOK replies with OK, or with errText if that is not empty.
func ReplyOK(w *wire.Writer, errText string) {
	if errText != "" {
		w.Error(errText)
		return
	}
	w.Simple("OK")
}

// ReplyBulk replies with b, or with err if that is not nil.
func ReplyBulk(w *wire.Writer, b []byte, err error) {
	if err != nil {
		w.Error("ERR " + err.Error())
		return
	}
	w.Bulk(b)
}

// ReplyJSON replies with v as JSON.
func ReplyJSON(w *wire.Writer, v any) {
	text, err := json.Marshal(v)
	ReplyBulk(w, text, err)
}

// ReplyDone replies with OK, or with text followed by err. After an error that is no callnotes.Refusal, the audit
// trail says that the outcome is unknown.
func ReplyDone(w *wire.Writer, text string, err error) {
	if err != nil {
		w.Notes().Failed(err)
		w.Error(text + err.Error())
		return
	}
	w.Simple("OK")
}

// OK is the handler of a command that has no effect.
func OK[E any](_ E, w *wire.Writer, _ [][]byte) { w.Simple("OK") }

// Empty is the handler of a command that has nothing to list.
func Empty[E any](_ E, w *wire.Writer, _ [][]byte) { w.Array(0) }

// ErrUnknownArgs is the error for a subcommand with the wrong arguments.
func ErrUnknownArgs(container string, sub []byte) string {
	return "ERR unknown subcommand or wrong number of arguments for '" + Clip(sub) + "'. Try " + container + " HELP."
}

const clippedTextBytes = 128 // Redis's limit for an argument that is quoted in an error

// Clip shortens an argument that is to be quoted in an error.
func Clip(b []byte) string { return string(b[:min(len(b), clippedTextBytes)]) }

// Mode returns the server mode that INFO and HELLO report.
func Mode(sentinel, cluster bool) string {
	switch {
	case sentinel:
		return "sentinel"
	case cluster:
		return "cluster"
	}
	return "standalone"
}

// These errors end the wait of a blocked client.
const (
	ErrUnblockedByRole = "UNBLOCKED force unblock from blocking operation, " +
		"instance state changed (master -> replica?)"
	ErrUnblockedByClient = "UNBLOCKED client unblocked via CLIENT UNBLOCK"
)
