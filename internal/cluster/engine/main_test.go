package engine

import (
	"testing"

	"gonode/internal/testkit/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m) }
