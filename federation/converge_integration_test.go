//go:build integration

package federation

import (
	"testing"
	"time"
)

func TestThreeRegions_UDP(t *testing.T) { threeRegions(newUDP(t, 2*time.Millisecond)) }
