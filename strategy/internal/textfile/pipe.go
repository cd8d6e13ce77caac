package textfile

import (
	"io/fs"
	"os"
)

// IsPipe reports whether path is a pipe, which can be read only once. The shell's <(command) is an example.
func IsPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeNamedPipe != 0
}
