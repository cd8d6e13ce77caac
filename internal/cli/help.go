package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Help is wrapped at helpWidth columns. Flag descriptions are indented by at most helpIndent.
const (
	helpWidth  = 80
	helpIndent = 30
)

// A FlagGroup is a section in the help of a command.
type FlagGroup struct {
	Title string
	Flags []string // flag names; a trailing * matches any suffix
}

// inGroup is the annotation that holds a flag's position in the help and the title of its group.
const inGroup = "gonode_group"

// GroupFlags divides the flags in fs into sections. Flags that are in no group come last.
func GroupFlags(fs *pflag.FlagSet, groups ...FlagGroup) {
	for i, g := range groups {
		for j, pattern := range g.Flags {
			fs.VisitAll(func(f *pflag.Flag) {
				if matchesFlag(pattern, f.Name) {
					Annotate(fs, f.Name, inGroup, fmt.Sprintf("%02d %02d", i, j), g.Title)
				}
			})
		}
	}
}

// matchesFlag reports whether an item of FlagGroup.Flags matches a flag's name.
func matchesFlag(pattern, name string) bool {
	if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
		return strings.HasPrefix(name, prefix)
	}
	return name == pattern
}

// setHelp replaces cobra's layout of descriptions and flags.
func setHelp(root *cobra.Command) {
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		_, err := fmt.Fprint(cmd.OutOrStdout(), usage(cmd))
		return err
	})
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		text := cmd.Long
		if text == "" {
			text = cmd.Short
		}
		if cmd.Runnable() { // help topics are already formatted
			text = reflow(text) + "\n\n" + usage(cmd)
		}
		fmt.Fprintln(cmd.OutOrStdout(), strings.TrimSpace(text))
	})
}

// usage returns the part of the help that follows the description.
func usage(cmd *cobra.Command) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage:\n  %s\n", cmd.UseLine())
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "  %s [command]\n", cmd.CommandPath())
	}
	if cmd.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", cmd.Example)
	}
	b.WriteString(table(commandRows(cmd)))
	b.WriteString(table(flagRows(cmd.Flags())))
	b.WriteString(table(topicRows(cmd)))
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "\nUse \"%s [command] --help\" for more information about a command.\n", cmd.CommandPath())
	}
	return b.String()
}

// helpRow is a command or a flag in the help.
type helpRow struct{ section, name, text string }

// commandRows returns the subcommands, ordered by their groups.
func commandRows(cmd *cobra.Command) []helpRow {
	var rows []helpRow
	ungrouped := &cobra.Group{Title: "Available Commands:"}
	for _, g := range append(slices.Clone(cmd.Groups()), ungrouped) {
		for _, sub := range cmd.Commands() {
			if sub.GroupID != g.ID {
				continue
			}
			if sub.IsAvailableCommand() || sub.Name() == "help" {
				rows = append(rows, helpRow{g.Title, sub.Name(), sub.Short})
			}
		}
	}
	return rows
}

func topicRows(cmd *cobra.Command) []helpRow {
	var rows []helpRow
	for _, sub := range cmd.Commands() {
		if sub.IsAdditionalHelpTopicCommand() {
			rows = append(rows, helpRow{"Additional help topics:", sub.CommandPath(), sub.Short})
		}
	}
	return rows
}

// flagRows returns the visible flags, ordered by their groups.
func flagRows(fs *pflag.FlagSet) []helpRow {
	var grouped, others []*pflag.Flag
	fs.VisitAll(func(f *pflag.Flag) {
		switch {
		case f.Hidden:
		case f.Annotations[inGroup] != nil:
			grouped = append(grouped, f)
		default:
			others = append(others, f)
		}
	})
	slices.SortStableFunc(grouped, func(f, g *pflag.Flag) int { return slices.Compare(f.Annotations[inGroup], g.Annotations[inGroup]) })
	var rows []helpRow
	for _, f := range grouped {
		rows = append(rows, flagRow(f.Annotations[inGroup][1]+":", f))
	}
	section := "Flags:"
	if rows != nil {
		section = "Other flags:"
	}
	for _, f := range others {
		rows = append(rows, flagRow(section, f))
	}
	return rows
}

func flagRow(section string, f *pflag.Flag) helpRow {
	name := "    --" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", --" + f.Name
	}
	placeholder, text := pflag.UnquoteUsage(f)
	if choices := strings.Split(placeholder, "|"); len(choices) > 2 {
		placeholder = "value"
		what, details, _ := strings.Cut(text, ";")
		text = strings.TrimSuffix(what+": "+strings.Join(choices, ", ")+";"+details, ";")
	}
	if !slices.Contains([]string{"", "0", "0s", "false"}, f.DefValue) {
		text += " (default " + f.DefValue + ")"
	}
	return helpRow{section, strings.TrimRight(name+" "+placeholder, " "), text}
}

// table lays out rows in two columns, with a heading for each section.
func table(rows []helpRow) string {
	indent := 0
	for _, row := range rows {
		indent = max(indent, min(len(row.name)+4, helpIndent))
	}
	margin := "\n" + strings.Repeat(" ", indent)
	var b strings.Builder
	for i, row := range rows {
		if i == 0 || row.section != rows[i-1].section {
			b.WriteString("\n" + row.section + "\n")
		}
		name := fmt.Sprintf("  %-*s  ", indent-4, row.name)
		if len(name) > indent {
			name = "  " + row.name + margin
		}
		b.WriteString(name + strings.Join(wrap(row.text, helpWidth-indent), margin) + "\n")
	}
	return b.String()
}

// reflow wraps the paragraphs in text at helpWidth. It leaves indented lines unchanged.
func reflow(text string) string {
	var lines []string
	paragraph := ""
	for line := range strings.SplitSeq(text, "\n") {
		if line != "" && line[0] != ' ' {
			paragraph += " " + line
			continue
		}
		lines = append(lines, wrap(paragraph, helpWidth)...)
		lines = append(lines, line)
		paragraph = ""
	}
	return strings.Join(append(lines, wrap(paragraph, helpWidth)...), "\n")
}

// wrap splits text into lines of at most width bytes. A longer word gets its own line.
func wrap(text string, width int) []string {
	var lines []string
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
