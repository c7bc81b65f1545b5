package dataset

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/redoubtdb/redoubt/internal/app/tools/unconfirmed"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// checkingConfirmation wraps the reader of a file. One that no leader has confirmed gets a warning, or is refused.
func checkingConfirmation(ui *terminal.UI, o Options, info *Info, read func(io.Reader) error) func(io.Reader) error {
	return func(file io.Reader) error {
		in := bufio.NewReaderSize(file, headBytes)
		head, err := in.Peek(headBytes)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		for _, why := range unconfirmed.InFile(head) {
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
