//go:build !unix

package service

import "os"

// awaitClosed never returns, because only Unix can tell whether a pipe is open without reading from it.
func awaitClosed(*os.File) { select {} }
