%% Evaluates a program, file by file.
%%
%% Input:   Program - {Code, Needs, Defines} for each file, with the names of variables. Code is
%%          its text, or its syntax tree in the external term format.
%% Input:   Inputs - a map with the variables that the Go node supplies
%% Defines: Evaluate
%% Result:  The value of the last file.
%% Cost:    Parsing the files that come as text, which has no comments. No code is loaded.

Evaluate = fun Evaluate([{Code, Needs, Defines} | Files], Variables) ->
    {ok, Forms} = case binary:first(Code) of
        131 -> {ok, binary_to_term(Code)};
        _ -> erl_parse:parse_exprs(element(2, erl_scan:string(unicode:characters_to_list(Code))))
    end,
    %% erl_eval requires sorted bindings. Its exprs/2 would also run erl_lint, which is slow.
    Bindings = lists:keysort(1, maps:to_list(maps:with(Needs, Variables))),
    {value, Value, Bound} = erl_eval:exprs(Forms, Bindings, none),
    case Files of
        [] -> Value;
        _ -> Evaluate(Files, maps:merge(Variables, maps:with(Defines, maps:from_list(Bound))))
    end
end,
Evaluate(Program, Inputs#{'Evaluate' => Evaluate}).
