package migration

import (
	"testing"

	"go.uber.org/goleak"

	_ "github.com/redoubtdb/redoubt/integration/internal/quietredis"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
