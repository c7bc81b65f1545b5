package acl_test

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
)

func TestFileWithComments(t *testing.T) {
	const text = "# who may do what\n\t#user old on nopass\nuser shop on >secret\n"
	if users, err := acl.ParseFile("f", text, acl.Defaults{}); err != nil || users.Get("shop") == nil || users.Get("old") != nil {
		t.Errorf("the users are %v, and the error is %v", users, err)
	}
	// As in Redis, a "#" behind a user begins the hash of a password.
	if _, err := acl.ParseFile("f", text+"user b on # note", acl.Defaults{}); err == nil || !strings.Contains(err.Error(), "f:4:") {
		t.Errorf("the error is %v", err)
	}
}
