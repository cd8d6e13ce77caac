package client

import (
	"fmt"
	"slices"

	"gonode/internal/format/contract"
)

func returnsStreams(s *contract.Service) bool {
	return slices.ContainsFunc(s.Functions, func(f contract.Function) bool { return f.Stream })
}

// isUpload reports whether the module sends an argument as an upload. If a newer service uses an unknown kind of
// upload, the module sends the data in the request instead.
func isUpload(p contract.Param) bool {
	switch p.Upload {
	case contract.UploadBytes:
		return true
	case contract.UploadItems:
		return len(p.Type.Args) == 1
	}
	return false
}

// uploadOption returns the option that tells the library where the upload is in a request, or "" if there is none.
func uploadOption(f contract.Function) string {
	i := slices.IndexFunc(f.Params[:len(f.Params)-f.Optional], isUpload)
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("%s: %d", f.Params[i].Upload, i+1)
}
