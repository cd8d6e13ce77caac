package dist

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/etf"
)

func TestFlagsShowWhetherPeerIsBEAM(t *testing.T) {
	for name, tt := range map[string]struct {
		flags Flags
		ids   etf.IDRange
	}{
		"OTP 23.0":                    {0x101df7fbc, etf.IDsOfOTP25},
		"OTP 24":                      {0xd03df7fbc, etf.IDsOfOTP25},
		"OTP 25 to 27":                {0xd07df7fbc, etf.IDsOfOTP25},
		"OTP 28":                      {0x2d07df7fbc, etf.IDsOfOTP28},
		"OTP 29":                      {0x6d07df7fbc, etf.IDsOfOTP28},
		"Go node":                     {Visible, etf.IDsOfOTP28},
		"Go node with fewer features": {Hidden &^ (FlagExitPayload | FlagSendSender | FlagFragments), etf.IDsOfOTP28},
		"no spawn requests":           {Visible &^ FlagSpawn, etf.AnyIDs},
		"Ergo's erlang23":             {0xd03877fbd, etf.AnyIDs},
	} {
		require.Equal(t, tt.ids != etf.AnyIDs, tt.flags.IsBEAM(), name)
		require.Equal(t, tt.ids, tt.flags.idRange(), name)
	}
}
