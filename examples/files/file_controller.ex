# A Phoenix controller that passes uploads to the service in main.go, and sends its downloads in
# chunks. Shop.Files is the service's generated module.
defmodule ShopWeb.FileController do
  use ShopWeb, :controller

  # Plug.Parsers has already saved the file of a form.
  def upload(conn, %{"file" => %Plug.Upload{} = upload}) do
    respond(conn, Shop.Files.checksum(File.stream!(upload.path, 65_536)))
  end

  def upload(conn, _params) do
    if get_req_header(conn, "content-type") == ["application/octet-stream"] do
      # Each read returns an updated conn, and the response must use the last one.
      Process.put(:upload_conn, conn)
      result = Shop.Files.checksum(Stream.unfold(:more, &read_chunk/1))
      respond(Process.delete(:upload_conn), result)
    else
      # Plug.Parsers may have consumed the body.
      send_resp(conn, 415, "")
    end
  end

  defp respond(conn, {:ok, sum}), do: send_resp(conn, 200, sum)
  defp respond(conn, {:error, _reason}), do: send_resp(conn, 503, "")

  defp read_chunk(:ok), do: nil

  defp read_chunk(:more) do
    {status, data, conn} = read_body(Process.get(:upload_conn), length: 65_536)
    Process.put(:upload_conn, conn)
    {data, status}
  end

  def download(conn, %{"name" => name}) do
    # A stream is lazy. open_stream/1 opens it now, while the status can still be chosen.
    case Shop.Files.open_stream(fn -> Shop.Files.download(name) end) do
      {:ok, chunks} -> Enum.reduce_while(chunks, send_chunked(conn, 200), &send_chunk/2)
      {:error, :overloaded} -> send_resp(conn, 503, "")
      {:error, _reason} -> send_resp(conn, 404, "")
    end
  end

  defp send_chunk(data, conn) do
    case chunk(conn, data) do
      {:ok, conn} -> {:cont, conn}
      {:error, _closed} -> {:halt, conn}
    end
  end
end
