package evaluate

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io/fs"
	"path"
)

// A file's syntax tree is stored as the checksum of its compact text, followed by the tree in the external term format.

const checksumSize = crc32.Size

// TreePath returns where the syntax tree of the named file is stored.
func TreePath(name string) string {
	return path.Join(path.Dir(name), "syntax", path.Base(name)+".bin")
}

// Checksum returns the bytes with which the stored syntax tree of a compact text begins.
func Checksum(text []byte) []byte {
	return binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(text))
}

// codeOf returns the syntax tree of a file, or its compact text if the file has no tree or was edited after it was generated.
func codeOf(files fs.FS, name string, text []byte) (code []byte, isTree bool) {
	stored, _ := fs.ReadFile(files, TreePath(name))
	if tree, ok := bytes.CutPrefix(stored, Checksum(text)); ok {
		return tree, true
	}
	return text, false
}
