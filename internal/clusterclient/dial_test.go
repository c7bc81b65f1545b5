package clusterclient

import (
	"errors"
	"strings"
	"testing"
)

func TestRefusedLoginNamesALineBreak(t *testing.T) {
	for password, named := range map[string]bool{"secret": false, "secret\n": true, "secret\r\n": true} {
		err := authError(errors.New("WRONGPASS"), password)
		if !errors.As(err, new(LoginError)) || strings.Contains(err.Error(), "line break") != named {
			t.Errorf("%q: %v", password, err)
		}
	}
}
