package dataset

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	format "github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/tools/backup"
)

// checkingConfirmation wraps the reader of a file. A backup that no leader has confirmed gets a warning, or is refused.
func checkingConfirmation(ui *terminal.UI, o Options, info *Info, read func(io.Reader) error) func(io.Reader) error {
	return func(file io.Reader) error {
		in := bufio.NewReaderSize(file, headBytes)
		head, err := in.Peek(headBytes)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		meta, err := format.ReadMeta(bytes.NewReader(head))
		if err != nil { // It is no backup.
			return read(in)
		}
		for _, why := range backup.UnconfirmedWarnings(&meta) {
			if o.RequireLeader {
				return fmt.Errorf("%s; without --require-leader it is read all the same", why)
			}
			text := info.Name + " is NOT CONFIRMED as current: " + why
			info.Warnings = append(info.Warnings, text)
			ui.Warnf("%s", text)
		}
		return read(in)
	}
}
