%% Evaluates Erlang expressions, whose output goes to the command. Their syntax tree stays on the node,
%% because that of a long list is nested too deeply to decode.
%%
%% Input:   Text - the expressions, separated by commas or periods
%% Uses:    leader.erl - Apply
%% Result:  {ok, Value}, {Class, Reason, Stack} for an exception, or {invalid, Description}.
%% Cost:    That of the expressions.

ToComma = fun
    ({dot, Line}) -> {',', Line};
    (Token) -> Token
end,

Parse = fun(Tokens) ->
    Reversed = case lists:reverse(Tokens) of
        [{dot, _} | Rest] -> Rest;
        All -> All
    end,
    erl_parse:parse_exprs(lists:reverse(lists:map(ToComma, Reversed), [{dot, 1}]))
end,

Parsed = case erl_scan:string(Text) of
    {ok, Scanned, _} -> Parse(Scanned);
    {error, Problem, _} -> {error, Problem}
end,

case Parsed of
    {ok, Forms} ->
        %% The expressions may want to trace their own process.
        case Apply(erl_eval, exprs, [Forms, []], false) of
            {ok, {value, Value, _Bindings}} -> {ok, Value};
            Exception -> Exception
        end;
    {error, {_, Module, Descriptor}} ->
        {invalid, Module:format_error(Descriptor)}
end.
