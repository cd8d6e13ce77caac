# The functions of Plug.Conn that examples/files/file_controller.ex uses. As in Plug, only
# the returned conn knows how much of the body has been read.
defmodule ShopWeb do
  defmacro __using__(:controller), do: quote(do: import(ShopWeb))

  def read_body(conn, length: length) do
    case conn.unread do
      <<data::binary-size(^length), rest::binary>> -> {:more, data, %{conn | unread: rest}}
      data -> {:ok, data, %{conn | unread: ""}}
    end
  end

  def get_req_header(conn, "content-type"), do: [conn.type]
  def send_resp(conn, status, body), do: %{conn | status: status, sent: body}
  def send_chunked(conn, status), do: %{conn | status: status}
  def chunk(%{status: 200} = conn, data), do: {:ok, %{conn | sent: conn.sent <> data}}
end

defmodule Plug.Upload, do: defstruct([:path])

