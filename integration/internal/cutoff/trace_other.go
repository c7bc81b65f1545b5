//go:build !linux

package cutoff

import "os"

func (Cut) trace([]string, *os.File) (Result, error) { return Result{}, errCannotTrace }
