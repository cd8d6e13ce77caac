%% Evaluates a program, file by file. This is the first thing that a node evaluates for gonode.
%%
%% Input:   Program - {Text, Needs, Defines} for each file, with the names of variables
%% Input:   Inputs - a map with the variables that the Go node supplies
%% Defines: Evaluate
%% Result:  The value of the last file.
%% Cost:    Scanning and parsing the files, which come without comments. No code is loaded.

Evaluate = fun Evaluate([{Text, Needs, Defines} | Files], Variables) ->
    {ok, Tokens, _} = erl_scan:string(unicode:characters_to_list(Text)),
    {ok, Forms} = erl_parse:parse_exprs(Tokens),
    %% erl_eval requires sorted bindings. Its exprs/2 would also run erl_lint, which is slow.
    Bindings = lists:keysort(1, maps:to_list(maps:with(Needs, Variables))),
    {value, Value, Bound} = erl_eval:exprs(Forms, Bindings, none),
    case Files of
        [] -> Value;
        _ -> Evaluate(Files, maps:merge(Variables, maps:with(Defines, maps:from_list(Bound))))
    end
end,
Evaluate(Program, Inputs#{'Evaluate' => Evaluate}).
