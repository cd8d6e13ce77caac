// Package textfile reads small files that may change. It waits for each change to settle, to avoid returning a partially
// written file.
package textfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"gonode/internal/util/input"
	"gonode/internal/util/pace"
)

// Settle is how long a changed file must stay the same before its content is returned. If the file keeps changing, File.Read
// gives up after a limited number of attempts.
const (
	Settle   = 100 * time.Millisecond
	attempts = 20
)

// File is a file that is read repeatedly. Set Path and Max before the first Read. It is not safe for
// concurrent use.
type File struct {
	Path string
	Max  int // bytes

	last []byte
	read bool
}

// Read returns the content of the file. Many programs write a file in several steps, so after a change, Read waits until
// the content has been stable for the Settle period. Errors don't contain the path.
func (f *File) Read(ctx context.Context) ([]byte, error) {
	data, err := f.content()
	if err != nil {
		return nil, err
	}
	for range attempts {
		if f.read && bytes.Equal(data, f.last) {
			return data, nil
		}
		f.last = data
		f.read = true
		if !pace.Sleep(ctx, Settle) {
			return nil, context.Cause(ctx)
		}
		if data, err = f.content(); err != nil {
			return nil, err
		}
	}
	return nil, errors.New("the file keeps changing: write to a temporary file and then rename it")
}

func (f *File) content() ([]byte, error) {
	info, err := os.Stat(f.Path)
	if err != nil {
		return nil, withHint(err)
	}
	if !info.Mode().IsRegular() { // opening a pipe or device could block forever
		return nil, fmt.Errorf("not a regular file (%v)", info.Mode().Type())
	}
	file, err := os.Open(f.Path)
	if err != nil {
		return nil, withHint(err)
	}
	defer file.Close()
	return input.Read(file, f.Max)
}

// withHint removes the path from err and, for common errors, suggests a fix.
func withHint(err error) error {
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: create it, or check the path; relative paths are resolved against the working directory", err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: give the user who runs this program access to the file and its parent directories", err)
	}
	return err
}
