package ergo

import (
	"reflect"
	"strings"
	"sync"

	"ergo.services/ergo/gen"
)

// Ergo's references repeat after 262,144 uses, and it makes aliases from them. A new meta process could therefore receive the
// messages for another one. This file replaces each new alias with a reference from Runtime.MakeRef. Ergo has no option
// for that, so the code writes its fields. A version of Ergo without them keeps its own aliases.

// CreateAlias implements gen.Process.
func (p *actorProcess) CreateAlias() (gen.Alias, error) {
	alias, err := p.Process.CreateAlias()
	if err != nil {
		return alias, err
	}
	owners := fieldOf[sync.Map](p.runtime.Node, "aliases")
	own := fieldOf[[]gen.Alias](p.Process, "aliases")
	if owners == nil || own == nil {
		return alias, nil
	}
	unique := gen.Alias(p.runtime.MakeRef())
	(*own)[len(*own)-1] = unique
	if owner, ok := owners.LoadAndDelete(alias); ok {
		owners.Store(unique, owner)
	}
	return unique, nil
}

// SpawnMeta implements gen.Process.
func (p *actorProcess) SpawnMeta(behavior gen.MetaBehavior, options gen.MetaOptions) (gen.Alias, error) {
	return p.Process.SpawnMeta(p.runtime.wrapMeta(behavior), options)
}

// metaProcess is the gen.MetaProcess of a meta process.
type metaProcess struct {
	gen.MetaProcess
	runtime *Runtime
}

func (p metaProcess) Spawn(behavior gen.MetaBehavior, options gen.MetaOptions) (gen.Alias, error) {
	return p.MetaProcess.Spawn(p.runtime.wrapMeta(behavior), options)
}

// metaBehavior wraps the behavior of a meta process, to give it a unique alias and a metaProcess.
type metaBehavior struct {
	gen.MetaBehavior
	runtime *Runtime
}

// wrapMeta wraps a behavior. A nil behavior stays nil, so that Ergo reports its usual error.
func (r *Runtime) wrapMeta(behavior gen.MetaBehavior) gen.MetaBehavior {
	if behavior == nil {
		return nil
	}
	return metaBehavior{behavior, r}
}

// Init runs before Ergo registers the alias.
func (b metaBehavior) Init(p gen.MetaProcess) error {
	typeName := strings.TrimPrefix(reflect.TypeOf(b.MetaBehavior).String(), "*") // Ergo has recorded the wrapper's type
	setField(p, "id", gen.Alias(b.runtime.MakeRef()))
	setField(p, "sbehavior", typeName)
	source := gen.MessageLogMeta{Node: b.runtime.name, Parent: p.Parent(), Meta: p.ID(), Behavior: typeName}
	setField[any](p.Log(), "source", source)
	return b.MetaBehavior.Init(metaProcess{p, b.runtime})
}
